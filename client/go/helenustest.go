// Package helenustest gives tests a database: Helenus, which speaks Cassandra's protocol. Nodes end
// with the process that started them, however it ends, and their data goes with them.
package helenustest

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	gocql "github.com/apache/cassandra-gocql-driver/v2"
)

const createKeyspace = "CREATE KEYSPACE %s WITH replication = " +
	"{'class': 'SimpleStrategy', 'replication_factor': 1}"

var (
	shared     *Node
	sharedErr  error
	sharedOnce sync.Once
	keyspaces  int64

	templatesLock sync.Mutex
	// If a Node were garbage collected, its pipe would close, and its keeper would remove the data.
	templates = map[string]*Node{}
)

// Connect gives a session of gocql, which ends with the test.
func (n *Node) Connect(t testing.TB, keyspace string) *gocql.Session {
	t.Helper()
	config := gocql.NewCluster(n.Host)
	config.Port = n.Port
	config.Keyspace = keyspace
	config.Timeout = 10 * time.Second
	config.ConnectTimeout = config.Timeout
	session, err := config.CreateSession()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(session.Close)
	return session
}

// Session gives a session in an empty keyspace. The node is one that all tests of the process
// share, also those that run in parallel.
func Session(t testing.TB) *gocql.Session {
	t.Helper()
	sharedOnce.Do(func() { shared, sharedErr = start("127.0.0.1", 0, 0, "") })
	if sharedErr != nil {
		t.Fatal(sharedErr)
	}
	keyspace := fmt.Sprintf("test_%d", atomic.AddInt64(&keyspaces, 1))
	admin := shared.Connect(t, "")
	if err := admin.Query(fmt.Sprintf(createKeyspace, keyspace)).Exec(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = admin.Query("DROP KEYSPACE IF EXISTS " + keyspace).Exec() })
	return shared.Connect(t, keyspace)
}

// SessionWith gives a session in a database of the test's own that has what the CQL files make.
// They are loaded once a process and copied. Tables without a keyspace are in the session's.
func SessionWith(t testing.TB, files ...string) *gocql.Session {
	t.Helper()
	template, err := templateOf(t, files)
	if err != nil {
		t.Fatal(err)
	}
	node, err := start("127.0.0.1", 0, 0, template)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Stop)
	return node.Connect(t, "test")
}

func templateOf(t testing.TB, files []string) (string, error) {
	templatesLock.Lock()
	defer templatesLock.Unlock()
	key := strings.Join(files, "\x00")
	if found := templates[key]; found != nil {
		return found.data(), nil
	}
	node, err := start("127.0.0.1", 0, 0, "")
	if err != nil {
		return "", err
	}
	admin := node.Connect(t, "")
	err = admin.Query(fmt.Sprintf(createKeyspace, "test")).Exec()
	admin.Close() // before the node ends, which gocql would complain of
	if err != nil {
		return "", err
	}
	for _, file := range files {
		if err := node.load(file, "test"); err != nil {
			node.Stop()
			return "", err
		}
	}
	node.rest()
	templates[key] = node
	return node.data(), nil
}

// Datacenter says how many nodes one has.
type Datacenter struct {
	Name  string
	Nodes int
}

// Cluster gives nodes in several datacenters, each on a loopback address of its own.
func Cluster(t testing.TB, datacenters ...Datacenter) []*Node {
	t.Helper()
	base := fmt.Sprintf("127.%d.%d", 16+random(239), 1+random(254))
	first := base + ".1"
	port, storagePort := twoFreePorts(first)
	var nodes []*Node
	for _, dc := range datacenters {
		for i := 0; i < dc.Nodes; i++ {
			host := fmt.Sprintf("%s.%d", base, len(nodes)+1)
			node, err := start(host, port, storagePort, "", "--listen-address", host,
				"--data-center", dc.Name, "--seeds", first,
				// Who reaches these loopback addresses may ask the nodes as a client, too.
				"--server-encryption-options.optional", "true")
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(node.Stop)
			nodes = append(nodes, node)
		}
	}
	return nodes
}
