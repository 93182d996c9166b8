package setkey

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/process"
)

const (
	// maxConcurrent is the maximum number of concurrent requests. Further clients wait in the listen backlog.
	maxConcurrent = 32
	// messageTime is the timeout for reading a request, and for writing the response. It is short because the client is
	// local.
	messageTime = 5 * time.Second
	// maxSocketPath is the maximum length in bytes of a Unix socket path (unix(7)).
	maxSocketPath = 107
)

// Serve accepts requests on listener and passes each one to the "set" callback. When ctx is done, Serve closes the
// listener and returns.
func Serve(ctx context.Context, listener *net.UnixListener, set func(context.Context, Request) error, log *slog.Logger) {
	var group sync.WaitGroup
	defer group.Wait()
	// Also close the listener on return, to be sure that the socket file is gone by then. The AfterFunc below is not
	// enough, because the loop may see that ctx is done before that function has run.
	defer listener.Close() //nolint:errcheck // it may be closed already
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()
	room := make(chan struct{}, maxConcurrent)
	for {
		room <- struct{}{}
		conn, err := listener.AcceptUnix()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				_ = conn.Close()
			}
			return
		case err != nil:
			<-room
			log.Error("accept sandbox keys", "error", err)
			select { // pause and retry, because errors such as "too many open files" are temporary
			case <-ctx.Done():
			case <-time.After(time.Second):
			}
			continue
		}
		group.Go(func() {
			defer func() { <-room }()
			answer(ctx, conn, set, messageTime)
		})
	}
}

// answer serves one client, with limit as the timeout of each message. A failure to deliver the response is ignored.
func answer(ctx context.Context, conn *net.UnixConn, set func(context.Context, Request) error, limit time.Duration) {
	defer conn.Close() //nolint:errcheck // all has been written or is of no use
	if err := conn.SetReadDeadline(time.Now().Add(limit)); err != nil {
		return
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	err := handleRequest(ctx, conn, set)
	if conn.SetWriteDeadline(time.Now().Add(limit)) == nil {
		_ = Answer(conn, err)
	}
}

func handleRequest(ctx context.Context, conn *net.UnixConn, set func(context.Context, Request) error) error {
	user, err := process.PeerUser(conn)
	if err != nil {
		return err
	}
	if user != 0 && user != os.Geteuid() {
		return cnm.E("", cnm.Forbidden, fmt.Errorf("user %d may not set keys of sandboxes: only root and the controller's own may", user))
	}
	request, err := Read(conn)
	if err != nil {
		return err
	}
	return set(ctx, request)
}

// Listen creates a Unix socket at path. It first makes the socket's directory private to its owner, so that no other
// user can connect before the socket's mode is set.
func Listen(path string) (*net.UnixListener, error) {
	op := fmt.Sprintf("listen at %q", path)
	if len(path) > maxSocketPath {
		return nil, cnm.E(op, cnm.Invalid, fmt.Errorf("the path of a socket may have %d bytes; choose a shorter exec root", maxSocketPath))
	}
	folder := filepath.Dir(path)
	if err := os.MkdirAll(filepath.Dir(folder), 0o755); err != nil {
		return nil, fileError(op, err)
	}
	if err := os.Mkdir(folder, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fileError(op, err)
	}
	if info, err := os.Lstat(folder); err != nil || !info.IsDir() {
		return nil, cnm.E(op, cnm.Exists, errors.Join(err, fmt.Errorf("%q is not a directory; remove it", folder)))
	}
	if err := os.Chmod(folder, 0o700); err != nil {
		return nil, fileError(op, err)
	}
	if err := removeDeadSocket(path); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, fileError(op, err)
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(fileError(op, err), listener.Close())
	}
	return listener, nil
}

// Listening reports whether a controller is listening on the socket at path.
func Listening(path string) bool {
	conn, err := net.Dial("unix", path)
	if err != nil {
		return false
	}
	_ = conn.Close() // nothing was sent
	return true
}

// removeDeadSocket removes a stale socket left by a killed controller. That is safe because this process has locked the
// data store, so no other process has the same controller ID.
func removeDeadSocket(path string) error {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fileError("", err)
	}
	if info.Mode().Type() != fs.ModeSocket {
		return cnm.E("", cnm.Exists, errors.New("the file exists and is not a socket; remove it"))
	}
	conn, err := net.Dial("unix", path)
	if err == nil {
		return errors.Join(cnm.E("", cnm.Exists, errors.New("another controller with the same id listens there")), conn.Close())
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return fileError("", err)
	}
	if err := os.Remove(path); err != nil {
		return fileError("", err)
	}
	return nil
}

func fileError(op string, err error) error {
	kind := cnm.KindOf(err)
	switch {
	case errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ENAMETOOLONG), errors.Is(err, syscall.ELOOP), errors.Is(err, syscall.EINVAL):
		kind = cnm.Invalid
	case errors.Is(err, fs.ErrNotExist):
		kind = cnm.NotFound
	case errors.Is(err, fs.ErrPermission):
		kind = cnm.Forbidden
	}
	return cnm.E(op, kind, err)
}
