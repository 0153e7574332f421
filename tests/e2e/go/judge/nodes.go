package main

import (
	"sync/atomic"
	"time"

	gocql "github.com/apache/cassandra-gocql-driver/v2"
)

// A host that may be away for a while, or leave the cluster and come back as another member.
type node struct {
	host    string
	session atomic.Value // *gocql.Session
}

func (n *node) now() *gocql.Session {
	s, _ := n.session.Load().(*gocql.Session)
	return s
}

func connect(host string, port int) (*gocql.Session, error) {
	cluster := gocql.NewCluster(host)
	cluster.Port = port
	cluster.Keyspace = "judged"
	cluster.Consistency = gocql.Quorum
	cluster.SerialConsistency = gocql.Serial
	cluster.Timeout = 3 * time.Second
	cluster.ConnectTimeout = 3 * time.Second
	cluster.ReconnectInterval = 500 * time.Millisecond
	cluster.Logger = gocql.NewLogger(gocql.LogLevelNone)
	cluster.HostFilter = gocql.WhiteListHostFilter(host)
	return cluster.CreateSession()
}

// The driver comes back to a host that was down, but not always to one that had left the cluster:
// after some seconds without an answer it starts anew.
func keepConnected(host string, port int) *node {
	n := &node{host: host}
	go func() {
		for ; ; time.Sleep(200 * time.Millisecond) {
			s, err := connect(host, port)
			if err != nil {
				continue
			}
			n.session.Store(s)
			for failed := 0; failed < 10; time.Sleep(500 * time.Millisecond) {
				failed++
				if s.Query("SELECT key FROM system.local").Consistency(gocql.One).Exec() == nil {
					failed = 0
				}
			}
			n.session.Store((*gocql.Session)(nil))
			s.Close()
		}
	}()
	return n
}
