package main

import (
	"errors"
	"fmt"
	"math/rand"
	"os"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
	gocql "github.com/apache/cassandra-gocql-driver/v2"
)

const (
	// Of each table, at once: the more want a key while nodes are away, the harder it is to judge.
	clientsOfKey = 6
	secondsOfKey = 4
	serial       = gocql.Consistency(gocql.Serial)
	lastReads    = 3 * time.Minute
)

type client struct {
	number     int
	keys       int // of each table, at once
	nodes      []*node
	turnedAway bool // by its own node, last time
	rng        *rand.Rand
	began      time.Time
	next       int
	believed   map[place]*int
	history    []porcupine.Operation
	unknown    int
}

func newClient(number, clients int, nodes []*node, began time.Time) *client {
	return &client{number: number, keys: 1 + clients/clientsOfKey, nodes: nodes,
		rng: rand.New(rand.NewSource(int64(number))), began: began, believed: map[place]*int{}}
}

// Nothing was done, and nothing will be.
func isRefused(err error) bool {
	var unavailable *gocql.RequestErrUnavailable
	return errors.As(err, &unavailable) || errors.Is(err, gocql.ErrNoConnections) || errors.Is(err, gocql.ErrSessionClosed)
}

// Takes down what was asked at `call`, and what came of it.
func (c *client) note(in input, call int64, out output, err error) error {
	if err == gocql.ErrNotFound {
		err = nil
	}
	c.turnedAway = err != nil
	if err != nil && (in.kind == read || isRefused(err)) {
		return err
	}
	end := c.now()
	if err != nil {
		c.unknown++
		out = output{unknown: true}
		end = int64(1)<<62 + int64(c.unknown)
	}
	c.history = append(c.history, porcupine.Operation{ClientId: c.number, Input: in, Call: call, Output: out, Return: end})
	return err
}

func (c *client) now() int64 {
	return time.Since(c.began).Nanoseconds()
}

func (c *client) read(s *gocql.Session, at place) error {
	in, out, call := input{place: at, kind: read}, output{}, c.now()
	var err error
	switch at.table {
	case register:
		var now *int
		err = s.Query("SELECT v FROM register WHERE k = ?", at.key).Consistency(serial).Scan(&now)
		out.value = text(now)
		c.believed[at] = now
	case list:
		var all []int
		err = s.Query("SELECT l FROM list WHERE k = ?", at.key).Consistency(serial).Scan(&all)
		var whole strings.Builder
		for _, x := range all {
			fmt.Fprint(&whole, x, " ")
		}
		out.value = whole.String()
		c.believed[at] = nil
		if n := len(all); n > 0 {
			c.believed[at] = &n
		}
	case counter:
		n := 0
		err = s.Query("SELECT n FROM counter WHERE k = ?", at.key).Scan(&n)
		out.value = fmt.Sprint(n)
	}
	return c.note(in, call, out, err)
}

func (c *client) write(s *gocql.Session, at place) {
	c.next++
	unique, old := c.next*1000+c.number, c.believed[at]
	in, call := input{place: at, kind: write, old: text(old), value: text(&unique)}, c.now()
	var applied bool
	var err error
	var now *int
	new := unique
	switch at.table {
	case register:
		applied, err = s.Query("UPDATE register SET v = ? WHERE k = ? IF v = ?", unique, at.key, old).ScanCAS(&now)
	case list:
		new = 1
		if old != nil {
			new += *old
		}
		applied, err = s.Query("UPDATE list SET l = l + ?, n = ? WHERE k = ? IF n = ?", []int{unique}, new, at.key, old).ScanCAS(&now)
	case counter:
		err = s.Query("UPDATE counter SET n = n + 1 WHERE k = ?", at.key).Exec()
		applied = true
	}
	c.note(in, call, output{applied: applied, value: text(now)}, err)
	if applied {
		now = &new
	}
	c.believed[at] = now
}

// Most clients keep to their node: when one is frozen, those of the others go on.
func (c *client) session() *gocql.Session {
	if !c.turnedAway && c.rng.Intn(100) > 0 {
		if s := c.nodes[c.number%len(c.nodes)].now(); s != nil {
			return s
		}
	}
	return c.nodes[c.rng.Intn(len(c.nodes))].now()
}

func (c *client) work(limit time.Duration) {
	period := 0
	for passed := time.Duration(0); passed < limit; passed = time.Since(c.began) {
		s := c.session()
		if s == nil {
			time.Sleep(time.Millisecond)
			continue
		}
		if now := int(passed.Seconds()) / secondsOfKey; now != period {
			period = now
			c.believed = map[place]*int{}
		}
		at := place{[]int{register, register, register, list, list, list, counter}[c.rng.Intn(7)], period*c.keys + c.rng.Intn(c.keys)}
		switch dice := c.rng.Intn(100); {
		case dice == 0: // what was written earlier is still there
			at.key = c.rng.Intn(at.key + 1)
			c.read(s, at)
		case dice < 20:
			c.read(s, at)
		default:
			c.write(s, at)
		}
	}
}

// This client's share of all keys.
func (c *client) readAll(seconds, clients int) {
	c.believed = map[place]*int{}
	until := time.Now().Add(lastReads)
	for key := c.number; key < (seconds+secondsOfKey-1)/secondsOfKey*c.keys; key += clients {
		for table := register; table <= counter; table++ {
			for {
				if s := c.session(); s != nil && c.read(s, place{table, key}) == nil {
					break
				}
				if time.Now().After(until) {
					fmt.Println("in the end nobody reads", place{table, key})
					os.Exit(1)
				}
				time.Sleep(10 * time.Millisecond)
			}
		}
	}
}
