module lockwarden.dev/test/handshake

go 1.26.0
