package client

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strconv"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// Info describes the daemon.
func (c *Client) Info(ctx context.Context) (httpapi.Info, error) {
	return ask[httpapi.Info](ctx, c, get("info"))
}

// Version returns the daemon's version.
func (c *Client) Version(ctx context.Context) (string, error) {
	out, err := ask[struct {
		Version string `json:"version"`
	}](ctx, c, get("version"))
	return out.Version, err
}

// Health reports whether the daemon works. A daemon that does not is no error.
func (c *Client) Health(ctx context.Context) (httpapi.Health, error) {
	answer, err := c.send(ctx, get("health"), http.StatusServiceUnavailable)
	if err != nil {
		return httpapi.Health{}, err
	}
	defer answer.Body.Close() //nolint:errcheck // read only
	var out httpapi.Health
	if err := json.NewDecoder(answer.Body).Decode(&out); err != nil {
		return out, c.garbled(ctx, get("health"), err)
	}
	return out, nil
}

// Hosts lists the hosts that share the store of the daemon's.
func (c *Client) Hosts(ctx context.Context) ([]httpapi.Host, error) {
	return ask[[]httpapi.Host](ctx, c, get("hosts"))
}

// RemoveHost shuts a host out, and frees its names and addresses. One whose daemon was there a moment ago
// is an error without force.
func (c *Client) RemoveHost(ctx context.Context, host string, force bool) error {
	return c.execute(ctx, remove("hosts", host).forced(force))
}

// Metrics writes the daemon's metrics, in the text form of Prometheus.
func (c *Client) Metrics(ctx context.Context, to io.Writer) error {
	r := get("metrics")
	r.accept = "text/plain"
	return c.copy(ctx, r, to)
}

// OpenAPI returns the description of the HTTP interface.
func (c *Client) OpenAPI(ctx context.Context) (json.RawMessage, error) {
	return ask[json.RawMessage](ctx, c, get("openapi.json"))
}

// Doctor returns what the daemon finds wrong, and right, with the machine and itself.
func (c *Client) Doctor(ctx context.Context) ([]httpapi.Finding, error) {
	return ask[[]httpapi.Finding](ctx, c, get("doctor"))
}

// CheckFirewall is Doctor for the host's firewall alone. A daemon of an earlier release may return other findings too.
func (c *Client) CheckFirewall(ctx context.Context) ([]httpapi.Finding, error) {
	return ask[[]httpapi.Finding](ctx, c, get("doctor").where("only", "firewall"))
}

// Explain returns the way of a packet to a port, and the rules that decide. Protocol
// empty is "tcp".
func (c *Client) Explain(ctx context.Context, from, to string, port uint16, protocol string) (httpapi.Explanation, error) {
	return c.ExplainOn(ctx, "", from, to, port, protocol)
}

// ExplainOn is Explain for a sender on a host of the cluster, given by name or ID; empty is the daemon's own. Another host answers
// for its containers on cluster networks, "host" and "outside", and needs the cluster store to be asked.
func (c *Client) ExplainOn(ctx context.Context, host, from, to string, port uint16, protocol string) (httpapi.Explanation, error) {
	return ask[httpapi.Explanation](ctx, c, get("why").where(
		"host", host, "from", from, "to", to, "port", strconv.Itoa(int(port)), "protocol", protocol))
}

// State returns the daemon's records and statistics, for debugging: its form may change
// at any time.
func (c *Client) State(ctx context.Context) (json.RawMessage, error) {
	return ask[json.RawMessage](ctx, c, get("debug", "state"))
}

// Goroutines writes what the daemon's goroutines are doing.
func (c *Client) Goroutines(ctx context.Context, to io.Writer) error {
	r := get("debug", "goroutines")
	r.accept = "text/plain"
	return c.copy(ctx, r, to)
}

// Bundle writes the support bundle, a tar.gz.
func (c *Client) Bundle(ctx context.Context, to io.Writer) error {
	r := get("debug", "bundle")
	r.accept = "application/gzip"
	return c.copy(ctx, r, to)
}

// copy writes an answer as it comes.
func (c *Client) copy(ctx context.Context, r request, to io.Writer) error {
	answer, err := c.send(ctx, r)
	if err != nil {
		return err
	}
	defer answer.Body.Close() //nolint:errcheck // read only
	body := &reader{from: answer.Body}
	if _, err := io.Copy(to, body); err != nil {
		if body.err != nil {
			return c.garbled(ctx, r, err)
		}
		return cnm.E("write the response", cnm.Internal, err)
	}
	return nil
}

// reader remembers its error, to distinguish it from an error of writing.
type reader struct {
	from io.Reader
	err  error
}

// Read reads.
func (r *reader) Read(buffer []byte) (int, error) {
	n, err := r.from.Read(buffer)
	if err != nil && err != io.EOF { //nolint:errorlint // readers return io.EOF itself
		r.err = err
	}
	return n, err
}
