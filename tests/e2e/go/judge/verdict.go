package main

import (
	"fmt"
	"os"
	"runtime"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

const timeOfKey = 2 * time.Minute

func operation(call, end int64, in input, out output) porcupine.Operation {
	return porcupine.Operation{ClientId: int(call), Input: in, Call: call, Output: out, Return: end}
}

// Histories that are wrong must be found to be.
func proveModel() {
	set := input{place{register, 1}, write, "null", "7", 0}
	add := input{place{list, 1}, write, "null", "7", 0}
	one := input{place: place{counter, 1}, kind: write}
	look := func(table int) input { return input{place: place{table, 1}, kind: read} }
	done, lost := output{applied: true}, output{unknown: true}
	for what, wrong := range map[string][]porcupine.Operation{
		"a stale read":          {operation(1, 2, set, done), operation(3, 4, look(register), output{value: "null"})},
		"two that were applied": {operation(1, 5, set, done), operation(2, 6, set, done)},
		"a lost element":        {operation(1, 2, add, done), operation(3, 4, look(list), output{})},
		"seen, and then gone": {operation(1, 1<<62, set, lost), operation(3, 4, look(register), output{value: "7"}),
			operation(5, 6, look(register), output{value: "null"})},
		"counted twice": {operation(1, 2, one, done), operation(3, 4, look(counter), output{value: "2"})},
		"counted out of nothing": {operation(1, 1<<62, one, lost), operation(2, 3, look(counter), output{value: "2"}),
			operation(4, 1<<62, one, lost)},
	} {
		mustFind(what, wrong)
	}
}

func mustFind(what string, wrong []porcupine.Operation) {
	if porcupine.CheckOperationsTimeout(model, prepared(wrong), timeOfKey) != porcupine.Illegal {
		fmt.Println("the judge does not see", what)
		os.Exit(2)
	}
}

// In a history of these nodes, too: of some keys it takes out the update that the last read shows, or
// has that read show another count.
func proveHistories(histories map[place][]porcupine.Operation) {
	tried := [counter + 1]int{}
	for at, history := range histories {
		last, unknown := history[0], 0
		for _, o := range history {
			if o.Output.(output).unknown {
				unknown++
			} else if o.Return > last.Return {
				last = o
			}
		}
		shown := last.Output.(output).value
		if tried[at.table] == 5 || unknown > 0 || last.Input.(input).kind != read || shown == "" || shown == "null" {
			continue
		}
		tried[at.table]++
		var wrong []porcupine.Operation
		for _, o := range history {
			in := o.Input.(input)
			switch {
			case at.table == counter && o == last:
				o.Output = output{value: "1" + shown}
			case at.table == register && in.kind == write && in.value == shown,
				at.table == list && in.kind == write && strings.HasSuffix(" "+shown, " "+in.value+" "):
				continue
			}
			wrong = append(wrong, o)
		}
		mustFind(fmt.Sprint("what was altered in ", at), wrong)
	}
	fmt.Println("altered histories that were found to be:", tried)
}

func count(history []porcupine.Operation) {
	var kinds [counter + 1][write + 1]int
	var unknown [counter + 1]int
	for _, o := range history {
		in := o.Input.(input)
		kinds[in.table][in.kind]++
		if o.Output.(output).unknown {
			unknown[in.table]++
		}
	}
	fmt.Printf("%d conditional updates, %d of them without a known end, and %d SERIAL reads; "+
		"%d updates of counters, %d without, and %d reads\n",
		kinds[register][write]+kinds[list][write], unknown[register]+unknown[list], kinds[register][read]+kinds[list][read],
		kinds[counter][write], unknown[counter], kinds[counter][read])
}

// An update without a known end whose value nobody was shown may have its place behind all others,
// and is left out: with dozens of them the search would not end. What a shown one was built on has
// been there, too. (Each list is read in the end, and shows all that was ever added.) Those of a
// counter get their turns.
func prepared(history []porcupine.Operation) []porcupine.Operation {
	seen := map[string]bool{}
	for _, o := range history {
		if out := o.Output.(output); !out.unknown {
			for _, value := range strings.Fields(out.value) {
				seen[value] = true
			}
			if out.applied {
				seen[o.Input.(input).old] = true
			}
		}
	}
	for grows := true; grows; {
		grows = false
		for _, o := range history {
			if in := o.Input.(input); o.Output.(output).unknown && seen[in.value] && !seen[in.old] {
				seen[in.old] = true
				grows = true
			}
		}
	}
	var kept []porcupine.Operation
	sort.Slice(history, func(a, b int) bool { return history[a].Call < history[b].Call })
	turn := 0
	for _, o := range history {
		in := o.Input.(input)
		if o.Output.(output).unknown && in.table == counter {
			turn++
			in.turn = turn
			o.Input = in
		} else if o.Output.(output).unknown && !seen[in.value] {
			continue
		}
		kept = append(kept, o)
	}
	return kept
}

// A picture of a key's history, in which one sees where it goes wrong.
func show(model porcupine.Model, name string, history []porcupine.Operation) {
	_, info := porcupine.CheckOperationsVerbose(model, history, timeOfKey)
	file, err := os.Create("judged-" + name + ".html")
	if err == nil && porcupine.Visualize(model, info, file) == nil {
		fmt.Println("see", file.Name())
	}
}

func judge(history []porcupine.Operation) {
	count(history)
	histories := map[place][]porcupine.Operation{}
	for _, o := range history {
		at := o.Input.(input).place
		histories[at] = append(histories[at], o)
	}
	for at := range histories {
		histories[at] = prepared(histories[at])
	}
	keys := make(chan place)
	var all sync.WaitGroup
	var lock sync.Mutex
	wrong := 0
	for i := 0; i < runtime.NumCPU(); i++ {
		all.Add(1)
		go func() {
			defer all.Done()
			for at := range keys {
				verdict := porcupine.CheckOperationsTimeout(model, histories[at], timeOfKey)
				if verdict == porcupine.Ok {
					continue
				}
				lock.Lock()
				if wrong++; wrong <= 5 {
					fmt.Printf("%v: no order fits all answers: %v\n", at, verdict)
					show(model, fmt.Sprintf("%d-%d", at.table, at.key), histories[at])
				}
				lock.Unlock()
			}
		}()
	}
	for at := range histories {
		keys <- at
	}
	close(keys)
	all.Wait()
	if wrong > 0 {
		fmt.Println(wrong, "of", len(histories), "keys are wrong")
		os.Exit(1)
	}
	proveHistories(histories)
	fmt.Println("ok")
}
