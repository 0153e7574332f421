module helenus/e2e

go 1.27

require (
	github.com/anishathalye/porcupine v1.3.1
	github.com/apache/cassandra-gocql-driver/v2 v2.2.0
	github.com/gocql/gocql v1.7.0 // alter/gocql.go exists to try this old driver
	gopkg.in/inf.v0 v0.9.1
)

require (
	github.com/golang/snappy v1.0.0 // indirect
	github.com/hailocab/go-hostpool v0.0.0-20160125115350-e80d13ce29ed // indirect
	github.com/pierrec/lz4/v4 v4.2.1 // indirect
	github.com/rogpeppe/go-internal v1.16.0 // indirect
)
