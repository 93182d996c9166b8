package agent

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/internal/cnm"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// connect starts an agent behind a login that prints a banner. Calling end closes the connection, and waits for the agent.
func connect(t *testing.T, daemon string) (c *Client, end func()) {
	return connectTo(t, &Local{store: &mounted.Store{State: t.TempDir()}}, daemon)
}

func connectTo(t *testing.T, local *Local, daemon string) (c *Client, end func()) {
	input, requests, err := os.Pipe()
	check(t, err)
	replies, output, err := os.Pipe()
	check(t, err)
	_, err = io.WriteString(output, strings.Repeat("a long banner ", 1000)+"\nwithout an end")
	check(t, err)
	ended := make(chan error, 1)
	go func() { ended <- serve(t.Context(), local, input, output, daemon) }()
	conn := NewStream(replies, requests, func() {})
	end = sync.OnceFunc(func() { check(t, errors.Join(conn.Close(), <-ended, input.Close(), replies.Close())) })
	t.Cleanup(end)
	c, err = Connect(t.Context(), conn)
	check(t, err)
	return c, end
}

// echo starts a server that reads each connection until EOF and then sends the data back. It returns the path of the server's socket.
func echo(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", path)
	check(t, err)
	t.Cleanup(func() { check(t, listener.Close()) })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go func() {
				text, _ := io.ReadAll(conn)
				_, _ = conn.Write(text) // the client compares
				_ = conn.Close()
			}()
		}
	}()
	return path
}

func TestManyConnectionsOverOneLogin(t *testing.T) {
	c, _ := connect(t, echo(t))
	var conns []net.Conn
	for range 300 {
		conn, err := c.DialDaemon(t.Context())
		check(t, err)
		conns = append(conns, conn)
	}
	for i, conn := range conns {
		want := []byte(fmt.Sprint(i))
		if i == 0 {
			want = bytes.Repeat([]byte("larger than a window"), window/10)
		}
		_, err := conn.Write(want)
		check(t, errors.Join(err, conn.(*stream).CloseWrite()))
		if got, err := io.ReadAll(conn); errors.Join(err, conn.Close()) != nil || !bytes.Equal(got, want) {
			t.Fatalf("connection %d returns %d bytes, %v", i, len(got), err)
		}
	}
	if _, err := c.DialDocker(t.Context(), "/nowhere"); err == nil || !strings.Contains(err.Error(), "/nowhere") {
		t.Errorf("a missing socket gives %v", err)
	}
}

func TestLockEndsWithTheConnection(t *testing.T) {
	project := fmt.Sprint("test-", os.Getpid())
	first, end := connect(t, "")
	second, _ := connect(t, "")
	check(t, first.Lock(t.Context(), project))
	if err := second.Lock(t.Context(), project); !errors.Is(err, cnm.Conflict) {
		t.Errorf("a second lock gives %v", err)
	}
	check(t, second.Lock(t.Context(), project+"-other"))
	end()
	check(t, second.Lock(t.Context(), project))
}

func TestFilesCrossTheConnection(t *testing.T) {
	c, _ := connect(t, "")
	from, to := t.TempDir(), t.TempDir()
	const name = "not UTF-8: \xff"
	check(t, os.WriteFile(filepath.Join(from, name), []byte("text"), 0o600))
	project, err := c.Scan(t.Context(), mounted.Query{Directory: from, Copied: []string{from}})
	check(t, err)
	host, err := c.Scan(t.Context(), mounted.Query{Directory: to, Copied: []string{to}})
	check(t, err)
	host.Trees[from] = host.Trees[to]
	check(t, c.Stage(t.Context(), mounted.Batch{Directory: to, Changes: mounted.Compare(&project, &host, from).Changes}, strings.NewReader("text")))
	_, err = c.Install(t.Context(), Mounts{to, []string{to}})
	check(t, err)
	facts, err := c.Survey(t.Context(), []string{to, filepath.Join(to, name), filepath.Join(to, name, "below")})
	if got := fmt.Sprint(facts.Paths[to], " ", facts.Paths[filepath.Join(to, name)], " ", facts.Paths[filepath.Join(to, name, "below")], " ", err); got != "directory file missing <nil>" {
		t.Errorf("the paths are %s", got)
	}
}

func TestBlobs(t *testing.T) {
	c, _ := connect(t, "")
	names := []string{"record", "../record", "..", "", strings.Repeat("long", 100)}
	expect := func(project, name, want string) {
		t.Helper()
		if got, err := c.ReadBlob(t.Context(), project, name); err != nil || string(got) != want {
			t.Errorf("blob %q of %s is %q, %v; want %q", name, project, got, err, want)
		}
	}

	for _, name := range names {
		check(t, c.WriteBlob(t.Context(), "shop", name, nil))
		check(t, c.WriteBlob(t.Context(), "shop", name, []byte("of "+name)))
	}
	for _, name := range names {
		expect("shop", name, "of "+name)
		expect("blog", name, "")
		check(t, c.WriteBlob(t.Context(), "shop", name, nil))
		expect("shop", name, "")
	}
}

func TestMissingRoute(t *testing.T) {
	c, _ := connect(t, "")
	if _, err := call[bool](t.Context(), c, "/later", true, nil); err == nil || !strings.Contains(err.Error(), "404") {
		t.Errorf("got %v", err)
	}
}

func TestLoginWithoutAgent(t *testing.T) {
	if _, err := Connect(t.Context(), NewStream(strings.NewReader("unknown command\n"), nil, func() {})); !errors.Is(err, ErrNoAgent) {
		t.Errorf("got %v", err)
	}
}
