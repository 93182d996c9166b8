package compose

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/fixture/testhost"
)

// limit bounds the wait for a condition.
const limit = 90 * time.Second

type host = testhost.Server

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t testing.TB, what string, try func() error) {
	t.Helper()
	check(t, testhost.Await(limit, what, try))
}

// newHost installs a host with Docker, and with dnet unless programs is empty.
func newHost(t testing.TB, number int, programs string) *host {
	t.Helper()
	h := testhost.NewServer(t, testhost.ServerConfig{Name: fmt.Sprint("host", number), Number: number, Programs: programs, Docker: true})
	t.Cleanup(func() {
		if t.Failed() && h.Machine != nil {
			out, _ := h.Try(`exec 2>&1; set +e; docker ps --all; dnet ps; dnet doctor
				for name in $(docker ps --all --format '{{.Names}}'); do echo "--- $name"; docker logs --tail 4 $name; done`)
			t.Logf("%s:\n%s", h.Name, out)
		}
	})
	if os.Getenv("LIBNETWORK_FLOW_CACHE") != "" {
		check(t, h.Write("etc/default/libnetwork.toml", "[daemon]\nflowcache = true\n"))
	}
	return h
}
