module program

go 1.26.0

require github.com/fullstorydev/grpcurl v1.9.3

tool github.com/fullstorydev/grpcurl/cmd/grpcurl
