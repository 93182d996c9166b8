package agent

import (
	"bufio"
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/httpapi"
)

const (
	// maxPreamble bounds what a login may print before the greeting, and maxAnswer an answer of the agent, in bytes.
	maxPreamble = 1 << 20
	maxAnswer   = 256 << 20
)

// ErrNoAgent means that a login has ended without starting an agent.
var ErrNoAgent = errors.New("the login has ended")

// Client is the agent of another host.
type Client struct{ conn *http.ClientConn }

// Connect waits for an agent's greeting on a connection. Closing the connection ends the client.
func Connect(ctx context.Context, conn net.Conn) (*Client, error) {
	// Only closing the connection can interrupt the wait.
	stopWatching := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stopWatching()

	input := bufio.NewReader(conn)
	if !readGreeting(input) {
		return nil, errors.Join(context.Cause(ctx), ErrNoAgent)
	}

	// The transport does not dial. It gets conn, with the input that is already buffered.
	transport := http.Transport{
		Protocols:          unencryptedHTTP2(),
		DisableCompression: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return NewStream(input, conn, func() {}), nil
		},
	}
	client, err := transport.NewClientConn(context.WithoutCancel(ctx), "http", "agent:80")
	return &Client{conn: client}, err
}

// readGreeting skips what the login's shell prints, and reports whether the greeting has followed.
func readGreeting(input *bufio.Reader) bool {
	for size := 0; size <= maxPreamble; {
		line, err := input.ReadSlice('\n')
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) { // a long line is skipped in pieces
			return false
		}
		if bytes.HasSuffix(line, []byte(greeting)) { // the shell's output need not end with a line break
			return true
		}
		size += len(line)
	}
	return false
}

func (c *Client) post(ctx context.Context, path string, body io.Reader) (io.ReadCloser, error) {
	reply, err := c.roundTrip(ctx, path, body)
	if err != nil {
		return nil, err
	}
	return reply.Body, nil
}

// roundTrip posts a body to a route of the agent. It turns any status but 200 into the error that the agent has sent.
func (c *Client) roundTrip(ctx context.Context, path string, body io.Reader) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://agent"+path, body)
	if err != nil {
		return nil, err
	}

	reply, err := c.conn.RoundTrip(request)
	if err != nil {
		connectionIsLost := ctx.Err() == nil && c.conn.Err() != nil
		if connectionIsLost {
			err = errors.New("the SSH connection has ended")
		}
		return nil, err
	}
	if reply.StatusCode == http.StatusOK {
		return reply, nil
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	report := &httpapi.Error{Message: reply.Status}
	_ = gob.NewDecoder(io.LimitReader(reply.Body, maxPreamble)).Decode(report) // without a message, the status must do
	return nil, report
}

// call sends a gob-encoded argument to a route of the agent, and decodes the result. payload, which may be nil, is raw
// data that follows the argument in the request's body.
func call[Out, In any](ctx context.Context, c *Client, path string, in In, payload io.Reader) (Out, error) {
	return callWithLimit[Out](ctx, c, path, in, payload, maxAnswer)
}

// callWithLimit is call for an answer of at most limit bytes.
func callWithLimit[Out, In any](ctx context.Context, c *Client, path string, in In, payload io.Reader, limit int64) (out Out, _ error) {
	var argument bytes.Buffer
	if err := gob.NewEncoder(&argument).Encode(in); err != nil {
		return out, err
	}
	var body io.Reader = &argument
	if payload != nil {
		body = io.MultiReader(body, payload)
	}

	reply, err := c.post(ctx, path, body)
	if err != nil {
		return out, err
	}
	defer reply.Close() //nolint:errcheck // read only

	limited := &io.LimitedReader{R: reply, N: limit}
	if err = gob.NewDecoder(limited).Decode(&out); err != nil && limited.N == 0 {
		err = fmt.Errorf("its answer is larger than the limit of %d MiB", limit>>20)
	}

	return out, err
}

// callWithoutResult calls a route that only succeeds or fails, and drops the placeholder with which that replies.
func callWithoutResult[In any](ctx context.Context, c *Client, path string, in In, payload io.Reader) error {
	_, err := call[bool](ctx, c, path, in, payload)
	return err
}

// Lock implements Host.
func (c *Client) Lock(ctx context.Context, project string) error {
	return callWithoutResult(ctx, c, "/lock", project, nil)
}

// Survey implements Host.
func (c *Client) Survey(ctx context.Context, paths []string) (Facts, error) {
	return call[Facts](ctx, c, "/survey", paths, nil)
}

// Scan implements Host.
func (c *Client) Scan(ctx context.Context, q mounted.Query) (mounted.Report, error) {
	return call[mounted.Report](ctx, c, "/scan", q, nil)
}

// Stage implements Host.
func (c *Client) Stage(ctx context.Context, batch mounted.Batch, contents io.Reader) error {
	return callWithoutResult(ctx, c, "/stage", batch, contents)
}

// Install implements Host.
func (c *Client) Install(ctx context.Context, m Mounts) (map[string]time.Time, error) {
	return call[map[string]time.Time](ctx, c, "/install", m, nil)
}

// DialDocker connects to a socket of Docker's on the host. An empty path means its usual one.
func (c *Client) DialDocker(ctx context.Context, socket string) (net.Conn, error) {
	return c.dial(ctx, "/docker?socket="+url.QueryEscape(socket))
}

// DialDaemon connects to dnet on the host.
func (c *Client) DialDaemon(ctx context.Context) (net.Conn, error) { return c.dial(ctx, "/daemon") }

// dial opens a connection that is tunneled through one HTTP request: writes go into the request's body, and reads come
// from the response's. As with net.Dialer, ctx bounds only the dialing, and not the life of the connection.
func (c *Client) dial(ctx context.Context, path string) (net.Conn, error) {
	connCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stopWatching := context.AfterFunc(ctx, cancel)
	defer stopWatching()

	body, requests := io.Pipe()
	replies, err := c.post(connCtx, path, body)
	if err != nil {
		cancel()
		return nil, errors.Join(err, requests.Close())
	}
	return NewStream(replies, requests, func() {
		cancel()
		_ = replies.Close() // read only
	}), nil
}
