// The Go drivers while tables and types change: prepared reads and writes go on, and no value is ever wrong.
//
//	go run ./alter DRIVER VERSION PORT HOST DDL_HOST     prints "ok" at the end, or fails
//
// DRIVER is gocql (1.7) or apache (2.2), VERSION the protocol's; the changes come through DDL_HOST.
package main

import (
	"fmt"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// What both drivers do alike.
type session interface {
	// Executes a statement, prepared if it reads or writes rows.
	exec(text string, values ...interface{}) error
	// The only row, by column; nil when there is none.
	row(text string, values ...interface{}) (map[string]interface{}, error)
	close()
}

const (
	keyspace = "alter_go"
	write    = "INSERT INTO " + keyspace + ".t (id, b, v, a) VALUES (?, ?, ?, ?)"
	read     = "SELECT * FROM " + keyspace + ".t WHERE id = ?"
	keys     = 50
	workers  = 8
	rounds   = 5
)

func fail(format string, args ...interface{}) {
	fmt.Fprintf(os.Stderr, format+"\n", args...)
	os.Exit(1)
}

func must(what string, err error) {
	if err != nil {
		fail("%s: %v", what, err)
	}
}

// Odd while there is no table.
var window atomic.Int64

// An error is one of a table that is not there, if it was not there at some time since start. INCOMPATIBLE_SCHEMA is a replica's word for it,
// when it has heard of a change before or after the node that executes.
func excused(err error, start int64) bool {
	text := err.Error()
	return (start%2 == 1 || window.Load() != start) &&
		(strings.Contains(text, "does not exist") || strings.Contains(text, "was dropped") || strings.Contains(text, "INCOMPATIBLE_SCHEMA"))
}

// A row holds what was written to it, whatever columns and types there are by now.
func verify(row map[string]interface{}, id int) error {
	if row["id"] != id {
		return fmt.Errorf("id is %v", row["id"])
	}
	for name, value := range row {
		text := fmt.Sprint(value)
		switch name {
		case "id":
		case "b":
			if text != fmt.Sprintf("b%d", id) {
				return fmt.Errorf("b is %q", text)
			}
		case "v":
			if text != strconv.Itoa(id*7) {
				return fmt.Errorf("v is %v", value)
			}
		case "a":
			a := value.(map[string]interface{})
			if fmt.Sprint(a["street"]) != fmt.Sprintf("s%d", id) {
				return fmt.Errorf("a is %v", a)
			}
			if zip, has := a["zip"]; has && fmt.Sprint(zip) != strconv.Itoa(id+1) && fmt.Sprint(zip) != "0" {
				return fmt.Errorf("a is %v", a)
			}
		case "aa", "ab":
			if text != "" && text != "0" {
				return fmt.Errorf("%s is %q", name, text)
			}
		default:
			return fmt.Errorf("there is no column %q", name)
		}
	}
	return nil
}

func address(id int) map[string]interface{} {
	return map[string]interface{}{"street": fmt.Sprintf("s%d", id), "zip": id + 1}
}

func put(s session, id int) error {
	return s.exec(write, id, fmt.Sprintf("b%d", id), id*7, address(id))
}

func work(s session, seed int64, stop *atomic.Bool, done *atomic.Int64) {
	random := rand.New(rand.NewSource(seed))
	for !stop.Load() {
		start, id := window.Load(), random.Intn(keys)
		err := put(s, id)
		var row map[string]interface{}
		if err == nil {
			row, err = s.row(read, id)
		}
		if err != nil && !excused(err, start) {
			fail("key %d: %v", id, err)
		}
		if row != nil {
			if err := verify(row, id); err != nil {
				fail("key %d: %v in %v", id, err, row)
			}
		}
		done.Add(1)
	}
}

// After a change has been answered, the next request knows of it.
func expect(s session, column string, zip bool) {
	must("write after a change", put(s, 7))
	row, err := s.row(read, 7)
	must("read after a change", err)
	if _, has := row[column]; !has {
		fail("no column %s in %v", column, row)
	}
	if a := row["a"].(map[string]interface{}); zip && fmt.Sprint(a["zip"]) != "8" {
		fail("the new field was not written: %v", row)
	}
}

func main() {
	if len(os.Args) != 6 {
		fail("usage: alter gocql|apache VERSION PORT HOST DDL_HOST")
	}
	version, _ := strconv.Atoi(os.Args[2])
	port, _ := strconv.Atoi(os.Args[3])
	open := map[string]func(string, int, int) (session, error){"gocql": openGocql, "apache": openApache}[os.Args[1]]
	if open == nil {
		fail("no driver %s", os.Args[1])
	}
	s, err := open(os.Args[4], port, version)
	must("connect", err)
	ddl, err := open(os.Args[5], port, version)
	must("connect", err)
	define := func(text string) { must(text, ddl.exec(strings.ReplaceAll(text, "$", keyspace))) }
	define("DROP KEYSPACE IF EXISTS $")
	define("CREATE KEYSPACE $ WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
	window.Store(1)
	var stop atomic.Bool
	var done atomic.Int64
	var all sync.WaitGroup
	for i := 0; i < workers; i++ {
		all.Add(1)
		go func(seed int64) {
			defer all.Done()
			work(s, seed, &stop, &done)
		}(int64(i))
	}
	settle := func() {
		for until := done.Load() + 40*workers; done.Load() < until; {
			time.Sleep(time.Millisecond)
		}
	}
	for round := 0; round < rounds; round++ {
		define("CREATE TYPE $.address (street text)")
		define("CREATE TABLE $.t (id int PRIMARY KEY, b text, v int, a frozen<address>)")
		window.Add(1)
		expect(s, "v", false)
		settle()
		define("ALTER TABLE $.t ADD aa text")
		expect(s, "aa", false)
		settle()
		define("ALTER TYPE $.address ADD zip int")
		expect(s, "aa", true)
		settle()
		window.Add(1)
		define("DROP TABLE $.t")
		define("CREATE TABLE $.t (id int PRIMARY KEY, ab int, b text, v bigint, a frozen<address>)")
		window.Add(1)
		expect(s, "ab", true)
		settle()
		window.Add(1)
		define("DROP TABLE $.t")
		define("DROP TYPE $.address")
	}
	stop.Store(true)
	all.Wait()
	define("DROP KEYSPACE $")
	s.close()
	ddl.close()
	fmt.Println(done.Load(), "writes and reads")
	fmt.Println("ok")
}
