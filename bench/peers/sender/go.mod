module sender

go 1.26
