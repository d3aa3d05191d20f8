module lockwarden.dev/test/handshake

go 1.27.0
