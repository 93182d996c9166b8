// Package dockerapi is the client through which dnet makes all requests to Docker's API. It never starts a stopped Docker.
//
// Packaged Docker uses systemd socket activation. A connection that dockerd does not accept stays queued, even after the client has
// closed it, and makes systemd start Docker again once it has stopped. So a [Client] connects only while dockerd serves the socket: from
// the end of its startup until it closes the socket, which is the first step of its shutdown.
package dockerapi

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

const (
	// LargestReply is the maximum size of a response, in bytes. A network with 1,000 containers takes 300 KB.
	LargestReply = 24 << 20
	// idleConnections is how many connections are kept for later requests.
	idleConnections = 4
	// pingInterval limits how often AwaitShutdown reconnects, in case the socket belongs to a proxy that closes idle connections.
	pingInterval = time.Second
)

var (
	// ErrNotFound means that the runtime does not have the requested object.
	ErrNotFound = errors.New("404 Not Found")
	// ErrStopped means that no request was sent, because it would have started Docker.
	ErrStopped = errors.New("dockerd is stopped or shutting down")

	errStarting = errors.New("dockerd is still starting")
)

// Client sends requests to a Unix socket. They name no API version, so the runtime uses its default. It is safe for
// concurrent use.
type Client struct {
	socket    string
	transport *http.Transport
	// guard is nil for a runtime that is meant to start on demand.
	guard *guard
}

// New returns a client for Docker.
func New(socket string) *Client {
	c := &Client{socket: socket, guard: &guard{socket: socket}}
	c.transport = &http.Transport{DialContext: c.dial, MaxIdleConnsPerHost: idleConnections}
	return c
}

// OnDemand returns a client for podman, whose service starts with a request and exits when it has no connections.
func OnDemand(socket string) *Client {
	c := &Client{socket: socket}
	c.transport = &http.Transport{DialContext: c.dial, DisableKeepAlives: true}
	return c
}

// Socket returns the path of the socket.
func (c *Client) Socket() string { return c.socket }

// CloseIdle closes the connections that are kept for later requests. The client remains usable.
func (c *Client) CloseIdle() { c.transport.CloseIdleConnections() }

func (c *Client) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	if c.guard != nil {
		switch c.guard.state(ctx) {
		case starting:
			return nil, errStarting
		case stopped:
			return nil, ErrStopped
		}
	}
	return new(net.Dialer).DialContext(ctx, "unix", c.socket)
}

// Open returns the body of a successful response. The caller must close it. While Docker starts, it waits.
func (c *Client) Open(ctx context.Context, path string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://runtime"+path, nil)
	if err != nil {
		return nil, err
	}
	reply, err := c.transport.RoundTrip(request)
	for errors.Is(err, errStarting) { // dial cannot wait, because the transport lets it outlive the request
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: %w", err, ctx.Err())
		case <-time.After(searchPause):
		}
		reply, err = c.transport.RoundTrip(request)
	}
	if err != nil {
		return nil, err
	}
	if reply.StatusCode == http.StatusOK {
		return reply.Body, nil
	}
	_, _ = readAll(reply.Body) // the status says enough
	if reply.StatusCode == http.StatusNotFound {
		return nil, fmt.Errorf("GET %s: %w", request.URL.Path, ErrNotFound)
	}
	return nil, fmt.Errorf("GET %s: %s", request.URL.Path, reply.Status)
}

// readAll reads and closes a body. A connection is reused only if its last response was read to the end.
func readAll(body io.ReadCloser) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(body, LargestReply))
	return text, errors.Join(err, body.Close())
}

// Get decodes the JSON response to a request.
func Get[T any](ctx context.Context, c *Client, path string) (out T, _ error) {
	body, err := c.Open(ctx, path)
	if err != nil {
		return out, err
	}
	text, err := readAll(body)
	if err == nil {
		err = json.Unmarshal(text, &out)
	}
	return out, err
}

// Post sends a request with a JSON body, and discards the response.
func Post[T any](ctx context.Context, c *Client, path string, body T) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	return c.change(ctx, http.MethodPost, path, text)
}

// Delete deletes an object.
func (c *Client) Delete(ctx context.Context, path string) error {
	return c.change(ctx, http.MethodDelete, path, nil)
}

// change sends a request that changes something. Unlike Open, it fails while Docker starts.
func (c *Client) change(ctx context.Context, method, path string, body []byte) error {
	request, err := http.NewRequestWithContext(ctx, method, "http://runtime"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")

	reply, err := c.transport.RoundTrip(request) //nolint:bodyclose // readAll closes it
	if err != nil {
		return err
	}
	text, err := readAll(reply.Body)
	if reply.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s %s: %s: %.300s", method, path, reply.Status, bytes.TrimSpace(text))
	}
	return err
}

// AwaitShutdown blocks until Docker no longer accepts connections, or ctx is done. The caller must then close its event stream, which
// would otherwise delay dockerd's exit by 5 s. No event announces a shutdown, so AwaitShutdown holds an idle connection, which dockerd
// closes when its shutdown begins.
func (c *Client) AwaitShutdown(ctx context.Context) {
	defer c.CloseIdle() // dockerd also waits for a connection that has never been used
	for first := true; ctx.Err() == nil; first = false {
		next := time.After(pingInterval)
		conn, err := c.dial(ctx, "", "")
		if err != nil {
			return
		}
		idle(ctx, conn)
		if !first {
			select {
			case <-next:
			case <-ctx.Done():
			}
		}
	}
}

// idle makes one request, and holds the connection until the server closes it or ctx is done.
func idle(ctx context.Context, conn net.Conn) {
	defer conn.Close() //nolint:errcheck // nothing is buffered
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := io.WriteString(conn, "GET /_ping HTTP/1.1\r\nHost: runtime\r\n\r\n"); err == nil {
		_, _ = io.Copy(io.Discard, conn) // any error ends the connection too
	}
}
