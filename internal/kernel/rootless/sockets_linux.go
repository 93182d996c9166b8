package rootless

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// The keeper process stays in the machine's network namespace, and creates sockets there for the daemon. A request is
// two bytes: the address family and the socket type. The reply is one byte, an errno, accompanied by the descriptor if
// the errno is zero.
const (
	// socketsVariable is the environment variable that gives the daemon the path of the keeper process's Unix socket.
	socketsVariable = "DNET_ROOTLESS_SOCKETS"
	socketsFile     = "sockets"
	socketsTime     = 10 * time.Second
)

// Active reports whether this process is a rootless daemon.
func Active() bool { return os.Getenv(socketsVariable) != "" }

// serveSockets starts a server on a Unix socket in the given directory. For each client, the server creates a socket in
// this process's network namespace and passes it back. It serves only clients in the user namespace of the process
// holder. Closing the result stops the server.
func serveSockets(folder string, holder int) (io.Closer, error) {
	path := filepath.Join(folder, socketsFile)
	_ = os.Remove(path) // a killed keeper process may have left its socket; Listen reports any remaining problem
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	go func() {
		for {
			if conn, err := listener.AcceptUnix(); err == nil {
				giveSocket(conn, holder)
			} else if errors.Is(err, net.ErrClosed) {
				return
			}
		}
	}()
	return listener, nil
}

// giveSocket serves one socket request. It ignores errors, since the client notices them.
func giveSocket(conn *net.UnixConn, holder int) {
	defer conn.Close() //nolint:errcheck // see above
	if !sharesUserNamespace(conn, holder) {
		return
	}

	_ = conn.SetDeadline(time.Now().Add(socketsTime))
	var request [2]byte
	if _, err := io.ReadFull(conn, request[:]); err != nil || (request[0] != unix.AF_INET && request[0] != unix.AF_INET6) {
		return
	}
	fd, err := unix.Socket(int(request[0]), int(request[1])|unix.SOCK_CLOEXEC, 0)
	if number, failed := errors.AsType[unix.Errno](err); failed {
		_, _ = conn.Write([]byte{byte(number)})
		return
	}
	_, _, _ = conn.WriteMsgUnix([]byte{0}, unix.UnixRights(fd), nil)
	_ = unix.Close(fd)
}

// sharesUserNamespace reports whether the peer of a connection is in the user namespace of a process. The socket's file
// mode cannot tell: a confined job of the same user has the same user ID, and would escape its policy with such a socket.
func sharesUserNamespace(conn *net.UnixConn, pid int) bool {
	raw, err := conn.SyscallConn()
	if err != nil {
		return false
	}
	var peer *unix.Ucred
	if raw.Control(func(fd uintptr) { peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) }) != nil || err != nil {
		return false
	}

	want, wantErr := os.Readlink(fmt.Sprintf("/proc/%d/ns/user", pid))
	got, gotErr := os.Readlink(fmt.Sprintf("/proc/%d/ns/user", peer.Pid))
	return wantErr == nil && gotErr == nil && got == want
}

// Socket creates a TCP or UDP socket in the machine's network namespace, outside the rootless one. It takes the
// arguments of socket(2). The descriptor is closed on exec.
func Socket(family, kind, _ int) (int, error) {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: os.Getenv(socketsVariable)})
	if err != nil {
		return -1, fmt.Errorf("reach the process that holds the rootless namespaces: %w", err)
	}
	defer conn.Close() //nolint:errcheck // the answer has been read
	_ = conn.SetDeadline(time.Now().Add(socketsTime))
	if _, err := conn.Write([]byte{byte(family), byte(kind)}); err != nil {
		return -1, err
	}
	answer, control := make([]byte, 1), make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := conn.ReadMsgUnix(answer, control)
	if err != nil {
		return -1, err
	}
	if answer[0] != 0 {
		return -1, unix.Errno(answer[0])
	}
	_, _ = conn.Read(answer) // wait for EOF, so that the keeper's copy of the socket is closed and cannot keep a port bound
	if messages, _ := unix.ParseSocketControlMessage(control[:n]); len(messages) == 1 {
		if fds, _ := unix.ParseUnixRights(&messages[0]); len(fds) == 1 {
			return fds[0], unix.SetNonblock(fds[0], kind&unix.SOCK_NONBLOCK != 0)
		}
	}
	return -1, unix.EMFILE // the kernel drops a passed descriptor if this process is at its descriptor limit
}

// announceSockets puts the path of the keeper process's Unix socket in the environment (socketsVariable). The daemon,
// which starts next, reads the path from there.
func announceSockets(folder string) error {
	return os.Setenv(socketsVariable, filepath.Join(folder, socketsFile))
}
