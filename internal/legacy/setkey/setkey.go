// Package setkey implements the legacy protocol by which a container runtime's hook passes a container's network
// namespace to the controller: one request and one response over a Unix socket. It is a separate package to keep the
// hook small, since the hook is started for each container.
//
// The request is {"ContainerID": "...", "Key": "/proc/PID/ns/net"}. Other fields, such as OTelTrace from later
// versions, are ignored. The response is "success" or an error message, followed by EOF.
package setkey

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/defaultpath"
)

// DefaultExecRoot equals config.DefaultExecRoot. It is repeated here to avoid that package's dependencies.
const DefaultExecRoot = defaultpath.ExecRoot

// Success is the response to a successful request. Libnetwork versions of early 2017 send an empty response instead.
const Success = "success"

// Maximum sizes in bytes of a request and of a response. A request holds a path (PATH_MAX is 4096), an ID and ignored
// fields.
const (
	maxRequestSize  = 16 << 10
	maxResponseSize = 64 << 10
)

// socketID is the number of characters of the controller ID in a socket's name.
const socketID = 12

// Request names a container and its namespace.
type Request struct {
	ContainerID string
	// Key is the absolute path of a network namespace, as the controller sees it.
	Key string
}

// Folder returns the directory that holds the controllers' sockets.
func Folder(execRoot string) string { return filepath.Join(execRoot, "libnetwork") }

// Socket returns the path of a controller's socket. controllerID may be the full ID or its first 12 digits.
func Socket(execRoot, controllerID string) string {
	return filepath.Join(Folder(execRoot), controllerID[:min(socketID, len(controllerID))]+".sock")
}

// Check returns an error of kind Invalid if the request is malformed.
func (r Request) Check() error {
	switch {
	case r.ContainerID == "":
		return invalid("the container's id is empty")
	case r.Key == "":
		return invalid("the key is empty: want the path of a network namespace, as /proc/PID/ns/net")
	case !filepath.IsAbs(r.Key) || strings.ContainsRune(r.Key, 0):
		return invalid("key %q: want an absolute path, as /proc/PID/ns/net", r.Key)
	}
	// The controller resolves the path, so "self" would mean the controller and not the sender.
	for _, self := range []string{"/proc/self", "/proc/thread-self"} {
		if clean := filepath.Clean(r.Key); clean == self || strings.HasPrefix(clean, self+"/") {
			return invalid("key %q: would refer to the controller's own process; name the process by its PID", r.Key)
		}
	}
	return nil
}

func invalid(format string, arguments ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, arguments...))
}

// Read reads and validates a request. It returns Invalid if the request is malformed, and Timeout if it is incomplete
// at the read deadline.
func Read(from io.Reader) (Request, error) {
	var r Request
	limited := &io.LimitedReader{R: from, N: maxRequestSize}
	err := json.NewDecoder(limited).Decode(&r)
	switch {
	case err == nil:
		return r, r.Check()
	case limited.N <= 0:
		return Request{}, invalid("request: is larger than %d bytes", maxRequestSize)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return Request{}, cnm.E("request", cnm.Timeout, errors.New("was not completed in time"))
	default:
		return Request{}, cnm.E("request", cnm.Invalid, err)
	}
}

// Answer writes the response: the text of err, or Success if err is nil.
func Answer(to io.Writer, err error) error {
	text := Success
	if err != nil {
		text = err.Error()
	}
	_, err = io.WriteString(to, text)
	return err
}

// Send sends a request to the controller listening on socket and waits for the response. It returns Unavailable if
// there is no controller. Any error that the controller reports is Forbidden, because the protocol carries only text.
func Send(ctx context.Context, socket string, r Request) error {
	if err := r.Check(); err != nil {
		return err
	}
	answer, err := exchange(ctx, socket, r)
	switch {
	case ctx.Err() != nil:
		return cnm.E("", cnm.Timeout, fmt.Errorf("the controller behind %q: %w", socket, ctx.Err()))
	case err != nil:
		return err
	case answer == Success:
		return nil
	case answer == "":
		return survived(ctx, socket)
	default:
		return cnm.E("", cnm.Forbidden, errors.New(answer))
	}
}

// survived interprets an empty response from the controller. Libnetwork versions of early 2017 send one on success, but
// so does a controller that has crashed. To tell the two apart, survived connects again, and returns nil if the
// controller is still listening.
func survived(ctx context.Context, socket string) error {
	conn, err := dial(ctx, socket)
	if err != nil {
		return cnm.E("", cnm.Unavailable, fmt.Errorf("the controller behind %q ended before it had answered", socket))
	}
	return conn.Close()
}

func exchange(ctx context.Context, socket string, r Request) (string, error) {
	conn, err := dial(ctx, socket)
	if err != nil {
		return "", err
	}
	defer conn.Close() //nolint:errcheck // all has been written or is of no use
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	// Read the response even if the write fails, because the response may explain why the controller stopped reading.
	writeErr := json.NewEncoder(conn).Encode(r)
	answer, err := io.ReadAll(io.LimitReader(conn, maxResponseSize))
	if len(answer) > 0 {
		return string(answer), nil
	}
	if err = errors.Join(writeErr, err); err != nil {
		return "", cnm.E("", cnm.Unavailable, fmt.Errorf("ask the controller behind %q: %w", socket, err))
	}
	return "", nil
}

func dial(ctx context.Context, socket string) (net.Conn, error) {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "unix", socket)
	switch {
	case err == nil:
		return conn, nil
	case errors.Is(err, os.ErrPermission):
		return nil, cnm.E("", cnm.Forbidden, fmt.Errorf("the controller's socket %q: may be used by root only", socket))
	case errors.Is(err, os.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return nil, cnm.E("", cnm.Unavailable, fmt.Errorf("no controller listens at %q: start it, or name its exec root", socket))
	default:
		return nil, cnm.E("", cnm.Unavailable, err)
	}
}
