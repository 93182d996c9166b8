package setkey

import (
	"context"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestSilentClientDoesNotDelayTheEnd(t *testing.T) {
	listener, err := Listen(filepath.Join(t.TempDir(), "d", "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close() //nolint:errcheck // nothing to lose
	silent, err := net.Dial("unix", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close() //nolint:errcheck // nothing to lose
	conn, err := listener.AcceptUnix()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { answer(ctx, conn, nil, time.Hour); close(ended) }()
	cancel()
	select {
	case <-ended:
	case <-time.After(kerneltest.Limit):
		t.Error("the server waits for the client's request after its context has ended")
	}
}
