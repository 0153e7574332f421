// Clients of conditional updates and counters, and the verdict on what they were told: Porcupine
// looks for one order of all operations on a key that fits every answer, in real time.
//
//	judge [-transactions [-torn]] PORT SECONDS CLIENTS HOST...     "ok" at the end, or how it failed
//
// The tables judged.register (k int PRIMARY KEY, v int), judged.list (k int PRIMARY KEY, n int,
// l list<int>) and judged.counter (k int PRIMARY KEY, n counter) are there. Hosts may come, go and
// be others later. Every few seconds there are other keys: the more operations of a key have no
// known end, the longer it takes to judge it. In the end every key is read once more.
//
// With -transactions the tables are judged.even and judged.odd, which are as judged.list, and
// transactional: see transactions.go.
package main

import (
	"flag"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

func number(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	return n
}

func together(clients []*client, do func(c *client)) {
	var all sync.WaitGroup
	for _, c := range clients {
		all.Add(1)
		go func(c *client) {
			defer all.Done()
			do(c)
		}(c)
	}
	all.Wait()
}

func main() {
	transactions := flag.Bool("transactions", false, "judge transactions")
	torn := flag.Bool("torn", false, "send each of them in two parts, which must be found")
	flag.Parse()
	proveModel()
	port, seconds, count := number(flag.Arg(0)), number(flag.Arg(1)), number(flag.Arg(2))
	var nodes []*node
	for _, host := range flag.Args()[3:] {
		nodes = append(nodes, keepConnected(host, port))
	}
	began := time.Now()
	clients := make([]*client, count)
	for i := range clients {
		clients[i] = newClient(i, count, nodes, began)
	}
	if *transactions {
		judgeTransactions(clients, time.Duration(seconds)*time.Second, *torn)
		return
	}
	together(clients, func(c *client) { c.work(time.Duration(seconds) * time.Second) })
	together(clients, func(c *client) { c.readAll(seconds, count) })
	var history []porcupine.Operation
	for _, c := range clients {
		history = append(history, c.history...)
	}
	judge(history)
}
