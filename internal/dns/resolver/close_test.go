package resolver_test

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// slowToClose is a listener whose Accept fails before its port is free, as a real one's does.
type slowToClose struct {
	net.Listener
	closing chan struct{}
	free    atomic.Bool
}

func (l *slowToClose) Accept() (net.Conn, error) {
	<-l.closing
	return nil, net.ErrClosed
}

func (l *slowToClose) Close() error {
	close(l.closing)
	<-time.After(time.Second)
	l.free.Store(true)
	return nil
}

func TestCloseFreesThePort(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		listener := &slowToClose{closing: make(chan struct{})}
		if err := resolver.Serve(nil, listener, resolver.Options{}).Close(); err != nil || !listener.free.Load() {
			t.Errorf("Close returned %v while the port was still bound", err)
		}
	})
}
