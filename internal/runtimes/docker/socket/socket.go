// Package socket creates the Unix sockets that plugins listen on.
package socket

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/fileowner"
)

const (
	socketMode = 0o660
	folderMode = 0o700
)

// Listen creates a plugin's Unix socket, accessible only to root, in a directory that only root can change. It creates
// the directory if needed. A stale socket at path is replaced. If a running plugin listens there, Listen returns an
// Exists error. Closing the listener removes the socket file, unless another file has replaced it.
func Listen(path string) (_ net.Listener, err error) {
	op := "listen at unix://" + path
	if err := probe(path); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	folder := filepath.Dir(path)
	if err := makeFolder(folder); err != nil {
		return nil, cnm.Wrap(op, err)
	}
	// Create the socket in a private directory, so that it is unreachable until its mode is set.
	hidden, err := os.MkdirTemp(folder, ".s")
	if err != nil {
		return nil, cnm.E(op, cnm.Forbidden, err)
	}
	defer func() { _ = os.RemoveAll(hidden) }()
	made := filepath.Join(hidden, "s")
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: made, Net: "unix"})
	if err != nil {
		return nil, cnm.E(op, cnm.Unavailable, err)
	}
	l.SetUnlinkOnClose(false)
	err = errors.Join(os.Chmod(made, socketMode), os.Rename(made, path))
	var info os.FileInfo
	if err == nil {
		info, err = os.Lstat(path)
	}
	if err != nil {
		return nil, errors.Join(cnm.E(op, cnm.Forbidden, err), l.Close())
	}
	return &listener{UnixListener: l, path: path, file: info}, nil
}

// listener removes its socket file when it is first closed.
type listener struct {
	*net.UnixListener
	path string
	file os.FileInfo
	once sync.Once
}

// Close removes the socket file, unless another file has replaced it, and closes the listener.
func (l *listener) Close() error {
	l.once.Do(func() {
		if now, err := os.Lstat(l.path); err == nil && os.SameFile(now, l.file) {
			_ = os.Remove(l.path)
		}
	})
	return l.UnixListener.Close()
}

// probe returns an error unless path is free, or is a socket that nothing listens on.
func probe(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return cnm.E("", cnm.Forbidden, err)
	case info.Mode().Type() != fs.ModeSocket:
		return cnm.E("", cnm.Exists, errors.New("the file exists and is not a socket; remove it, or choose another name"))
	}
	conn, err := net.Dial("unix", path)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return nil
	case err != nil:
		return cnm.E("", cnm.Unavailable, fmt.Errorf("cannot probe the existing socket: %w", err))
	}
	_ = conn.Close()
	return cnm.E("", cnm.Exists, errors.New("a plugin of that name is running; stop it, or choose another name"))
}

// makeFolder creates the directory for a plugin socket. It returns an error if another user owns the directory or can
// write to it, because that user could replace the socket.
func makeFolder(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return cnm.E("", cnm.Forbidden, err)
	}
	if err := os.Mkdir(path, folderMode); err != nil && !errors.Is(err, fs.ErrExist) {
		return cnm.E("", cnm.Forbidden, err)
	}
	info, err := os.Stat(path)
	if err != nil {
		return cnm.E("", cnm.Forbidden, err)
	}
	if uid, _, ok := fileowner.Of(info); ok && uid != 0 && uid != os.Geteuid() {
		return cnm.E("", cnm.Forbidden, fmt.Errorf("directory %q: belongs to user %d, who could put another socket there; chown it", path, uid))
	}
	const others = 0o022
	if !info.IsDir() || info.Mode().Perm()&others != 0 {
		return cnm.E("", cnm.Forbidden, fmt.Errorf("directory %q: is writable by group or others; chmod go-w it", path))
	}
	return nil
}
