package rig

import (
	"net/netip"
	"sync"
)

// Occupy listens on a TCP port of the host as another program would, until release is called. It answers each client with a line of
// text, and closes the connection.
func (h *Host) Occupy(port uint16) (release func()) {
	t := h.cluster.T
	t.Helper()
	l, err := stack{h}.Listen("tcp", netip.AddrPortFrom(h.Address(), port).String())
	if err != nil {
		t.Fatalf("listen on port %d of %s: %v", port, h, err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_, _ = conn.Read(make([]byte, 4096)) // the client may have gone
			_, _ = conn.Write([]byte("another program\n"))
			_ = conn.Close()
		}
	})
	return func() {
		_ = l.Close() // it never fails
		serving.Wait()
	}
}
