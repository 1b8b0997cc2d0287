module dohle

go 1.27
