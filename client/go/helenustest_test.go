package helenustest

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

func TestEachHasAnEmptyKeyspace(t *testing.T) {
	for i := 0; i < 4; i++ {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			session := Session(t)
			var name string
			for _, cql := range []string{"CREATE TABLE users (id int PRIMARY KEY, name text)",
				"INSERT INTO users (id, name) VALUES (1, 'Ada')"} {
				if err := session.Query(cql).Exec(); err != nil {
					t.Fatal(err)
				}
			}
			if err := session.Query("SELECT name FROM users").Scan(&name); err != nil || name != "Ada" {
				t.Fatal(name, err)
			}
		})
	}
}

func TestSchemaIsCopied(t *testing.T) {
	file := filepath.Join(t.TempDir(), "schema.cql")
	err := os.WriteFile(file, []byte("CREATE TABLE t (k int PRIMARY KEY);\n"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < 3; i++ {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			var count int
			session := SessionWith(t, file)
			if err := session.Query("SELECT count(*) FROM t").Scan(&count); err != nil || count != 0 {
				t.Fatal(count, err)
			}
			if err := session.Query("INSERT INTO t (k) VALUES (1)").Exec(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestSchemaOutlivesGarbageCollection(t *testing.T) {
	for range 3 {
		SessionWith(t, os.DevNull)
		runtime.GC()
	}
}

func TestDatacenters(t *testing.T) {
	nodes := Cluster(t, Datacenter{"us-east", 1}, Datacenter{"eu-west", 1})
	// The driver asks either node, and each is the other's only peer.
	var dc string
	session := nodes[0].Connect(t, "")
	if err := session.Query("SELECT data_center FROM system.peers").Scan(&dc); err != nil ||
		(dc != "eu-west" && dc != "us-east") {
		t.Fatal(dc, err)
	}
	if err := session.Query("CREATE KEYSPACE both WITH replication = " +
		"{'class': 'NetworkTopologyStrategy', 'us-east': 1, 'eu-west': 1}").Exec(); err != nil {
		t.Fatal(err)
	}
}
