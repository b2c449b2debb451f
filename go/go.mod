module ginnel

go 1.19
