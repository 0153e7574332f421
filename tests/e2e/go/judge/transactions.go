package main

// Transactions over four lists in two tables, with IFs, batches and SERIAL reads of the same rows.
// The four are one object to Porcupine. Eight clients share them, and go on to the next four after
// some hundred operations, so that each history is short.

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
	gocql "github.com/apache/cassandra-gocql-driver/v2"
)

const (
	listsOfGroup      = 4
	clientsOfGroup    = 8
	operationsOfGroup = 160
)

// Lists as their hashes: a million answers have room then.
type lists [listsOfGroup]uint64

func appended(hash uint64, number int) uint64 {
	hash = (hash + uint64(number)) * 0x9e3779b97f4a7c15
	return hash ^ hash>>29
}

// Reads and appends are bits of lists.
type step4 struct {
	group, number  int
	reads, appends int
	isTransaction  bool
}

type answer4 struct {
	unknown bool
	read    lists
}

// The model of a group whose lists were read as `last` after all other operations. Lists only grow,
// so every earlier state is a prefix of that. Porcupine would find this out by itself, but only
// after it has tried every order of the appends with an unknown outcome, which can take hours.
func listsModel(last [listsOfGroup][]int) porcupine.Model {
	var isPrefix [listsOfGroup]map[uint64]bool
	for k, list := range last {
		isPrefix[k] = map[uint64]bool{}
		hash := uint64(0)
		for _, number := range list {
			hash = appended(hash, number)
			isPrefix[k][hash] = true
		}
	}
	return porcupine.Model{
		Init: func() interface{} { return lists{} },
		Step: func(s, in, out interface{}) (bool, interface{}) {
			now, i, o := s.(lists), in.(step4), out.(answer4)
			for k := range now {
				if i.reads>>k&1 == 1 && !o.unknown && o.read[k] != now[k] {
					return false, now
				}
				if i.appends>>k&1 == 1 {
					if now[k] = appended(now[k], i.number); !isPrefix[k][now[k]] {
						return false, now
					}
				}
			}
			return true, now
		},
		DescribeOperation: func(in, out interface{}) string { return fmt.Sprintf("%+v → %x", in, out) },
	}
}

// The texts of a step, and their values.
func (i step4) statements() (lets, selected, updates []string, values []interface{}) {
	table := func(k int) string { return []string{"even", "odd"}[k%2] }
	for k := 0; k < listsOfGroup; k++ {
		if i.reads>>k&1 == 1 {
			lets = append(lets, fmt.Sprintf("LET x%d = (SELECT l FROM %s WHERE k = ?);", k, table(k)))
			selected = append(selected, fmt.Sprintf("x%d.l", k))
			values = append(values, i.group*listsOfGroup+k)
		}
	}
	for k := 0; k < listsOfGroup; k++ {
		if i.appends>>k&1 == 1 {
			updates = append(updates, fmt.Sprintf("UPDATE %s SET l = l + ? WHERE k = ?;", table(k)))
			values = append(values, []int{i.number}, i.group*listsOfGroup+k)
		}
	}
	return
}

func (i step4) run(s *gocql.Session) (read [listsOfGroup][]int, err error) {
	lets, selected, updates, values := i.statements()
	var into []interface{}
	for k := range read {
		if i.reads>>k&1 == 1 {
			into = append(into, &read[k])
		}
	}
	switch {
	case i.isTransaction: // the driver prepares what begins with BEGIN only if it ends with this word
		err = s.Query(fmt.Sprintf("BEGIN TRANSACTION %s SELECT %s; %s COMMIT TRANSACTION -- batch\n", strings.Join(lets, " "),
			strings.Join(selected, ", "), strings.Join(updates, " ")), values...).Scan(into...)
	case i.reads != 0:
		text := lets[0][strings.Index(lets[0], "(")+1 : len(lets[0])-2]
		err = s.Query(text, values...).Consistency(serial).Scan(into...)
	case len(updates) == 1:
		_, err = s.Query(strings.TrimSuffix(updates[0], ";")+" IF n = null", values...).ScanCAS()
	default:
		err = s.Query("BEGIN BATCH "+strings.Join(updates, " ")+" APPLY BATCH", values...).Exec()
	}
	if err == gocql.ErrNotFound {
		err = nil
	}
	return
}

// What a careless store might do: each list is appended to by itself.
func (i step4) runTorn(s *gocql.Session) (read [listsOfGroup][]int, err error) {
	first, others := i, step4{group: i.group, number: i.number, appends: i.appends & (i.appends - 1)}
	first.appends ^= others.appends
	if read, err = first.run(s); err == nil && others.appends != 0 {
		_, err = others.run(s)
	}
	return
}

func (c *client) drawStep(group int) step4 {
	c.next++
	i := step4{group: group, number: c.next*1000 + c.number}
	some, one := 1+c.rng.Intn(1<<listsOfGroup-1), 1<<c.rng.Intn(listsOfGroup)
	switch dice := c.rng.Intn(100); {
	case dice < 70:
		i.isTransaction, i.reads, i.appends = true, some|one, one|some&c.rng.Intn(1<<listsOfGroup)
	case dice < 85:
		i.isTransaction, i.reads = true, some
	case dice < 91:
		i.reads = one
	case dice < 96:
		i.appends = one
	default:
		i.appends = some
	}
	return i
}

// Takes down a step, and returns the numbers that it has read.
func (c *client) take(s *gocql.Session, i step4, isTorn bool) (read [listsOfGroup][]int, err error) {
	call, out := c.now(), answer4{}
	if isTorn && i.isTransaction {
		read, err = i.runTorn(s)
	} else {
		read, err = i.run(s)
	}
	end := c.now()
	c.turnedAway = err != nil
	if refusal, is := err.(gocql.RequestError); is && refusal.Code() >= gocql.ErrCodeSyntax &&
		refusal.Code() != gocql.ErrCodeUnprepared {
		fmt.Println("a node refuses", i, err)
		os.Exit(1)
	}
	if err != nil && (i.appends == 0 || isRefused(err)) {
		return
	}
	if err != nil {
		c.unknown++
		out.unknown, end = true, int64(1)<<62+int64(c.unknown)
	}
	for k, list := range read {
		for _, number := range list {
			out.read[k] = appended(out.read[k], number)
		}
	}
	c.history = append(c.history, porcupine.Operation{ClientId: c.number, Input: i, Call: call, Output: out, Return: end})
	return
}

// Reads a group for the last time. What is unknown, and is not there, may have its place behind all
// others, and is left out. Returns the model and the history to check.
func (c *client) closeGroup(group int, history []porcupine.Operation, until time.Time) (porcupine.Model, []porcupine.Operation) {
	var last [listsOfGroup][]int
	for c.history = nil; len(c.history) == 0; {
		if time.Now().After(until) {
			fmt.Println("in the end nobody reads group", group)
			os.Exit(1)
		}
		if s := c.session(); s != nil {
			last, _ = c.take(s, step4{group: group, reads: 1<<listsOfGroup - 1, isTransaction: true}, false)
		}
		if len(c.history) == 0 {
			time.Sleep(10 * time.Millisecond)
		}
	}
	there := map[int]bool{}
	for _, list := range last {
		for _, number := range list {
			there[number] = true
		}
	}
	for _, o := range history {
		if !o.Output.(answer4).unknown || there[o.Input.(step4).number] {
			c.history = append(c.history, o)
		}
	}
	return listsModel(last), c.history
}

func judgeTransactions(clients []*client, limit time.Duration, isTorn bool) {
	teams := (len(clients) + clientsOfGroup - 1) / clientsOfGroup
	steps := make([]int64, teams)
	together(clients, func(c *client) {
		for team := c.number / clientsOfGroup; time.Since(c.began) < limit; {
			if s := c.session(); s != nil {
				group := int(atomic.LoadInt64(&steps[team]))/operationsOfGroup*teams + team
				if _, err := c.take(s, c.drawStep(group), isTorn); !isRefused(err) {
					atomic.AddInt64(&steps[team], 1)
					continue
				}
			}
			time.Sleep(time.Millisecond)
		}
	})
	histories := map[int][]porcupine.Operation{}
	transactions, others, unknown := 0, 0, 0
	for _, c := range clients {
		for _, o := range c.history {
			i := o.Input.(step4)
			histories[i.group] = append(histories[i.group], o)
			if i.isTransaction {
				transactions++
			} else {
				others++
			}
		}
		unknown += c.unknown
	}
	fmt.Printf("%d transactions and %d other operations, %d of all without a known end\n", transactions, others, unknown)
	var wrong int64
	until := time.Now().Add(lastReads + limit)
	together(clients, func(c *client) {
		for group, history := range histories {
			if group%len(clients) != c.number {
				continue
			}
			model, history := c.closeGroup(group, history, until)
			if verdict := porcupine.CheckOperationsTimeout(model, history, timeOfKey); verdict != porcupine.Ok &&
				atomic.AddInt64(&wrong, 1) == 1 {
				fmt.Printf("group %d: no order fits all answers: %v\n", group, verdict)
				show(model, fmt.Sprint("group-", group), history)
			}
		}
	})
	if wrong > 0 {
		fmt.Println(wrong, "of", len(histories), "groups are wrong")
		os.Exit(1)
	}
	fmt.Println("ok")
}
