package gossip

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/docker/libnetwork/internal/swarm/networkdb"
)

const table, network = "table", "network"

// database is what both libraries call the same.
type database interface {
	CreateEntry(table, network, key string, value []byte) error
	UpdateEntry(table, network, key string, value []byte) error
	DeleteEntry(table, network, key string) error
	GetEntry(table, network, key string) ([]byte, error)
	LeaveNetwork(network string) error
}

// node is one of any library.
type node struct {
	database
	address string
	join    func(address string) error
	attach  func() error
	// rotate takes a key, sends by another one, and drops a third.
	rotate func(add, primary, drop []byte) error
	stop   func()
	// deleted has the values that came with deletions, by key.
	deleted sync.Map
}

func secret(number byte) []byte { return bytes.Repeat([]byte{number}, 16) }

func firstKeys() [][]byte { return [][]byte{secret(2), secret(1), secret(3)} }

var ports atomic.Int32

// newNode returns a node with a port of its own on the loopback, which is that of the test's namespace.
func newNode(t *testing.T) (*node, int) {
	port := 7946 + int(ports.Add(1))
	n := &node{address: fmt.Sprint("127.0.0.1:", port), stop: func() {}}
	t.Cleanup(func() { n.stop() })
	return n, port
}

func startOurs(t *testing.T) *node {
	n, port := newNode(t)
	db, err := networkdb.New(networkdb.Config{NodeID: rand.Text(), BindAddr: "127.0.0.1", BindPort: port, Keys: firstKeys()})
	ok(t, err)
	changes, cancel := db.Watch(table, "", "")
	go func() {
		for change := range changes {
			if e, is := change.(networkdb.DeleteEvent); is {
				n.deleted.Store(e.Key, string(e.Value))
			}
		}
	}()
	n.database, n.stop = db, sync.OnceFunc(func() { cancel(); db.Close() })
	n.join = func(address string) error { return db.Join(t.Context(), []string{address}) }
	n.attach = func() error { return db.JoinNetwork(t.Context(), network) }
	n.rotate = func(add, primary, drop []byte) error {
		return errors.Join(db.SetKey(add), db.SetPrimaryKey(primary), db.RemoveKey(drop))
	}
	return n
}

func startDockers(t *testing.T) *node {
	n, port := newNode(t)
	config := dockersConfig()
	config.BindAddr, config.BindPort, config.Keys = "127.0.0.1", port, firstKeys()
	db, err := openDockers(config)
	ok(t, err)
	changes, cancel := db.Watch(table, "")
	go func() {
		for {
			select {
			case <-changes.Done():
				return
			case change := <-changes.C:
				if key, value, is := deletion(change); is {
					n.deleted.Store(key, string(value))
				}
			}
		}
	}()
	n.database, n.stop = db, sync.OnceFunc(func() { cancel(); db.Close() })
	n.join = func(address string) error { return db.Join([]string{address}) }
	n.attach = func() error { return db.JoinNetwork(network) }
	n.rotate = func(add, primary, drop []byte) error {
		db.SetKey(add)
		db.SetPrimaryKey(primary)
		db.RemoveKey(drop)
		return nil
	}
	return n
}
