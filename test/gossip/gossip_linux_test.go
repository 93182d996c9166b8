package gossip

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Docker's nodes make up for what they have missed by a bulk sync each 30 s. What ours send must not need that; Docker's own
// large entries and bursts do.
const prompt, byBulkSync = 5 * time.Second, 90 * time.Second

func TestBesideDocker(t *testing.T) {
	kerneltest.RequireRoot(t)
	t.Run("to Docker", func(t *testing.T) { scenarios(t, startOurs, startDockers, prompt) })
	t.Run("from Docker", func(t *testing.T) { scenarios(t, startDockers, startOurs, byBulkSync) })
}

// scenarios has a node write, and another one read within a limit.
func scenarios(t *testing.T, startWriter, startReader func(*testing.T) *node, limit time.Duration) {
	t.Parallel()
	await := func(what string, is func() bool) {
		t.Helper()
		begin := time.Now()
		for ; !is(); time.Sleep(10 * time.Millisecond) {
			if time.Since(begin) > limit {
				t.Fatalf("%s: not within %s", what, limit)
			}
		}
		t.Logf("%s: %s", what, time.Since(begin).Round(10*time.Millisecond))
	}
	enter := func(n, through *node) *node {
		t.Helper()
		begin := time.Now()
		ok(t, n.join(through.address))
		ok(t, n.attach())
		if took := time.Since(begin); took > prompt {
			t.Errorf("a node waited %s for its bulk sync", took)
		}
		return n
	}
	reader := startReader(t)
	ok(t, reader.attach())
	writer := enter(startWriter(t), reader)
	write := func(what string, count, size int) {
		t.Helper()
		arrived := writer.write(t, what, count, size)
		await(what, func() bool { return arrived(reader) })
	}

	write("first entry", 1, 10)
	ok(t, writer.UpdateEntry(table, network, "first entry0", []byte("last")))
	await("update", func() bool { return reader.has("first entry0", "last") })
	ok(t, writer.DeleteEntry(table, network, "first entry0"))
	await("deletion with the last value", func() bool { value, _ := reader.deleted.Load("first entry0"); return value == "last" })

	write("entry before a restart", 1, 10)
	writer.stop()
	await("node that leaves", func() bool { return reader.has("entry before a restart0", "") })
	writer = enter(startWriter(t), reader)
	write("entry before a restart", 1, 11)

	write("burst of 1,000", 1000, 100)
	write("entry larger than a packet", 1, 6000)

	for oldest := byte(1); oldest <= 2; oldest++ {
		for i, n := range []*node{writer, reader} {
			ok(t, n.rotate(secret(oldest+3), secret(oldest+2), secret(oldest)))
			write(fmt.Sprintf("rotation %d on %d nodes", oldest, i+1), 1, 10)
		}
	}
	ok(t, writer.LeaveNetwork(network))
	await("node that leaves the network", func() bool { return reader.has("entry before a restart0", "") })

	full := startWriter(t)
	ok(t, full.attach())
	arrived := full.write(t, "large", 1000, 6000)
	late := enter(startReader(t), full)
	await("bulk sync of 6 MB", func() bool { return arrived(late) })
}

// write creates entries of a size in bytes, and returns a function that reports whether another node has them all.
func (n *node) write(t *testing.T, prefix string, count, size int) (arrived func(*node) bool) {
	t.Helper()
	value := strings.Repeat("v", size)
	for i := range count {
		ok(t, n.CreateEntry(table, network, fmt.Sprint(prefix, i), []byte(value)))
	}
	return func(other *node) bool {
		for i := range count {
			if !other.has(fmt.Sprint(prefix, i), value) {
				return false
			}
		}
		return true
	}
}

// has reports whether an entry has a value; the empty one stands for none.
func (n *node) has(key, value string) bool {
	got, _ := n.GetEntry(table, network, key)
	return string(got) == value
}
