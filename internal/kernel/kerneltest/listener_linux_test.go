package kerneltest_test

import (
	"errors"
	"net"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestCloseListenerFreesThePortDespiteACopy(t *testing.T) {
	kerneltest.RequireRoot(t)

	listener, err := net.ListenTCP("tcp", &net.TCPAddr{Port: 80})
	if err != nil {
		t.Fatal(err)
	}

	inherited, err := listener.File() // as in a child before its exec
	if err != nil {
		t.Fatal(err)
	}
	defer inherited.Close() //nolint:errcheck // nothing was written

	accepted := make(chan error)
	go func() {
		_, err := listener.Accept()
		accepted <- err
	}()

	if err := kerneltest.CloseListener(listener); err != nil {
		t.Fatal(err)
	}
	if err := <-accepted; !errors.Is(err, net.ErrClosed) {
		t.Errorf("Accept returns %v", err)
	}

	next, err := net.ListenTCP("tcp", &net.TCPAddr{Port: 80})
	if err != nil {
		t.Fatal(err)
	}
	if err := next.Close(); err != nil {
		t.Error(err)
	}
}
