module sender

go 1.27.0
