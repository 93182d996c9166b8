package httpserver

import (
	"net"
	"path/filepath"
	"testing"
)

func TestAbandonedBeforeTheContextEnds(t *testing.T) {
	listener, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close() //nolint:errcheck // nothing to lose
	client, err := net.Dial("unix", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close() //nolint:errcheck // nothing to lose
	ctx := WithConnection(t.Context(), conn)
	if abandoned(ctx) {
		t.Error("a waiting client counts as gone")
	}
	if err := client.Close(); err != nil || !abandoned(ctx) {
		t.Errorf("a client that has closed its connection counts as waiting: %v", err)
	}
}
