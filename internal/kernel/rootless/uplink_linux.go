package rootless

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/netns"
)

// restartPause is the time between pasta's exit and the next attempt to start it.
const restartPause = time.Second

// Uplink is the network namespace that a rootless program's engine treats as the host, with the pasta process that
// connects it to the machine's network. pasta forwards no ports: the engine binds them on the machine itself.
type Uplink struct {
	path    string
	cancel  context.CancelFunc
	stopped chan struct{}
}

// StartUplink creates a network namespace at path, and returns once it is connected. It replaces the file that a killed
// process has left there.
func StartUplink(ctx context.Context, path string, log *slog.Logger) (*Uplink, error) {
	if err := findPasta(); err != nil {
		return nil, err
	}
	if err := netns.Delete(path); err != nil {
		return nil, err
	}
	if err := netns.Create(path, enableForwarding); err != nil {
		return nil, err
	}

	life, cancel := context.WithCancel(context.Background())
	u := &Uplink{path: path, cancel: cancel, stopped: make(chan struct{})}
	started := make(chan error, 1)
	go func() {
		defer close(u.stopped)
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()

		relay, err := u.connect(ctx)
		if started <- err; err == nil {
			u.supervise(life, relay, log)
		}
	}()

	if err := <-started; err != nil {
		return nil, errors.Join(err, u.Close())
	}
	return u, nil
}

// enableForwarding turns on forwarding in the calling thread's namespace. The engine would do that too, but would warn as
// if it had changed the machine's setting.
func enableForwarding() error {
	for _, name := range []string{"ipv4/ip_forward", "ipv6/conf/all/forwarding"} {
		// A kernel without IPv6 lacks the second file.
		if err := os.WriteFile("/proc/sys/net/"+name, []byte("1"), 0); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

func (u *Uplink) connect(ctx context.Context) (*pasta, error) {
	namespace, err := netns.Open(u.path)
	if err != nil {
		return nil, err
	}
	defer namespace.Close() //nolint:errcheck // read only

	prepare := func() error {
		if !connected(unix.Gettid()) {
			return errNotConnected
		}
		return lengthenTapQueue()
	}
	return startPasta(ctx, func() error { return namespace.Do(prepare) },
		"--tcp-ns", "none", "--tcp-ports", "none", "--no-netns-quit", "--netns", u.path)
}

// supervise restarts pasta whenever it exits, so that at least new connections work. It stops pasta when ctx is done.
func (u *Uplink) supervise(ctx context.Context, relay *pasta, log *slog.Logger) {
	defer func() { relay.stop() }()

	for logged := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-relay.ended:
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(restartPause):
		}

		restarted, err := u.connect(ctx)
		if err == nil {
			log.Warn("pasta had exited and was restarted; connections to other machines were lost")
			relay, logged = restarted, false
		} else if !logged && ctx.Err() == nil {
			log.Error("cannot restart pasta; containers do not reach other machines until it starts", "error", err)
			logged = true
		}
	}
}

// Close stops pasta and deletes the namespace. It does nothing for a nil Uplink.
func (u *Uplink) Close() error {
	if u == nil {
		return nil
	}

	u.cancel()
	<-u.stopped
	return netns.Delete(u.path)
}
