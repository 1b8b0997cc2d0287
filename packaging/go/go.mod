module dohle

go 1.19
