package command

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/internal/cnm"
)

// The kernel completes connections to a frozen daemon, and to one that has no descriptor left to accept them.
func TestDoctorGivesUpOnASilentDaemon(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })

	c, err := client.New("tcp://" + listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	if err := checkAnswers(t.Context(), c, 10*time.Millisecond); !errors.Is(err, cnm.Timeout) {
		t.Errorf("got %v, want a timeout", err)
	}
}
