// The shopping cart of a column that keeps siblings: three customers at once put things into each cart.
//
//	cart HOST PORT DATACENTER NAME CART...     adds NAME/customer; prints "ok" at the end, or fails
package main

import (
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	gocql "github.com/apache/cassandra-gocql-driver/v2"
)

func add(s *gocql.Session, cart gocql.UUID, thing string) error {
	var versions [][]string
	var context []byte
	err := s.Query("SELECT siblings(items), context(items) FROM shop.carts WHERE id = ?", cart).Scan(&versions, &context)
	if err != nil && err != gocql.ErrNotFound {
		return err
	}
	items := []string{thing}
	for _, version := range versions {
		items = append(items, version...)
	}
	return s.Query("UPDATE shop.carts USING CONTEXT ? SET items = ? WHERE id = ?", context, items, cart).Exec()
}

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func main() {
	cluster := gocql.NewCluster(os.Args[1])
	port, err := strconv.Atoi(os.Args[2])
	must(err)
	cluster.Port = port
	cluster.Consistency = gocql.LocalOne
	cluster.Timeout = 30 * time.Second
	cluster.ConnectTimeout = 30 * time.Second
	cluster.HostFilter = gocql.DataCentreHostFilter(os.Args[3])
	s, err := cluster.CreateSession()
	must(err)
	var customers sync.WaitGroup
	for customer := 0; customer < 3; customer++ {
		customers.Add(1)
		go func(customer int) {
			defer customers.Done()
			for _, text := range os.Args[5:] {
				cart, err := gocql.ParseUUID(text)
				must(err)
				must(add(s, cart, fmt.Sprintf("%s/%d", os.Args[4], customer)))
			}
		}(customer)
	}
	customers.Wait()
	fmt.Println("ok")
}
