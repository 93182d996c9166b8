package daemon

import (
	"fmt"
	"net"
	"os"
	"strconv"

	"github.com/coreos/go-systemd/v22/activation"

	"github.com/docker/libnetwork/internal/cnm"
)

// passedFiles returns the named sockets that systemd has passed to this process, if any. It clears their environment variables, so
// that children do not claim them.
func passedFiles() ([]*os.File, error) {
	ours, count := os.Getenv("LISTEN_PID") == strconv.Itoa(os.Getpid()), os.Getenv("LISTEN_FDS")
	files := activation.Files(true)
	if ours && len(files) == 0 && count != "0" { // activation.Files silently ignores a malformed $LISTEN_FDS
		return nil, cnm.E("systemd sockets", cnm.Invalid, fmt.Errorf("$LISTEN_FDS is %q; want a number", count))
	}
	return files, nil
}

// activatedListeners returns listeners for the sockets from systemd. It refuses a TCP socket that lacks the required authentication.
func activatedListeners(files []*os.File, guarded protection) ([]net.Listener, error) {
	var all []net.Listener
	for _, file := range files {
		listener, err := net.FileListener(file)
		_ = file.Close() // the listener has its own descriptor
		if err != nil {
			closeAll(all)
			return nil, cnm.E(fmt.Sprintf("systemd socket %q", file.Name()), cnm.Invalid, fmt.Errorf("not a listening stream socket: %w", err))
		}
		all = append(all, listener)
		if where, ok := listener.Addr().(*net.TCPAddr); ok {
			if err := guarded.check(where.String(), where.IP.IsLoopback()); err != nil {
				closeAll(all)
				return nil, err
			}
		}
	}
	return all, nil
}

func closeAll(listeners []net.Listener) {
	for _, listener := range listeners {
		_ = listener.Close()
	}
}
