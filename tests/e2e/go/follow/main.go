// The Go driver while nodes join, leave and are replaced: no request fails.
//
//	go run ./follow PORT HOST
//
// writes rows of follow.t and reads them back at QUORUM, says "running" once it does, and "ok" when its input ends.
package main

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	gocql "github.com/apache/cassandra-gocql-driver/v2"
)

const workers = 4

func work(session *gocql.Session, first int, done *int64, stop *int32) error {
	for k := first; atomic.LoadInt32(stop) == 0; k += workers {
		var v int
		if err := session.Query("INSERT INTO follow.t (k, v) VALUES (?, ?)", k, k).Idempotent(true).Exec(); err != nil {
			return fmt.Errorf("write %d: %w", k, err)
		}
		if err := session.Query("SELECT v FROM follow.t WHERE k = ?", k).Idempotent(true).Scan(&v); err != nil || v != k {
			return fmt.Errorf("read %d: %d, %w", k, v, err)
		}
		if atomic.AddInt64(done, 1) == 200 {
			fmt.Println("running")
		}
	}
	return nil
}

func main() {
	cluster := gocql.NewCluster(os.Args[2])
	cluster.Port, _ = strconv.Atoi(os.Args[1])
	cluster.Consistency = gocql.Quorum
	cluster.Timeout = 30 * time.Second
	cluster.ConnectTimeout = 30 * time.Second
	cluster.RetryPolicy = &gocql.SimpleRetryPolicy{NumRetries: 5}
	cluster.PoolConfig.HostSelectionPolicy = gocql.TokenAwareHostPolicy(gocql.RoundRobinHostPolicy())
	session, err := cluster.CreateSession()
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	var done int64
	var stop int32
	var all sync.WaitGroup
	for i := 0; i < workers; i++ {
		all.Add(1)
		go func(first int) {
			defer all.Done()
			if err := work(session, first, &done, &stop); err != nil {
				fmt.Println(time.Now().UTC().Format(time.RFC3339Nano), err)
				os.Exit(1)
			}
		}(i)
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
	atomic.StoreInt32(&stop, 1)
	all.Wait()
	fmt.Printf("%d rows\nok\n", done)
}
