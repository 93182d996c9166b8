package deploy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// requestTimeout bounds one question to a host.
	requestTimeout = time.Minute
	// maxAnswer bounds its answer, in bytes.
	maxAnswer = 256 << 20
)

func withRequestTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, requestTimeout, errors.New("no answer within a minute"))
}

// request sends a request to the host's Docker, and returns an error unless it succeeds. The caller must close the reply's body.
func (h *host) request(ctx context.Context, method, path string, body io.Reader) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, body)
	if err != nil {
		return nil, err
	}
	if request.ContentLength > 0 {
		request.Header.Set("Content-Type", "application/json")
	}

	reply, err := h.gate.RoundTrip(request)
	if err != nil {
		// If ctx has ended, report why, instead of the error that this has caused.
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	if reply.StatusCode < http.StatusBadRequest {
		return reply, nil
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	return nil, decodeDockerError(reply)
}

// decodeDockerError converts an error response of Docker's API to an error. Status 404 becomes cnm.NotFound, and 501
// cnm.Unsupported.
func decodeDockerError(reply *http.Response) error {
	var report struct{ Message string }
	_ = json.NewDecoder(io.LimitReader(reply.Body, maxAnswer)).Decode(&report) // without a message, the status must do

	err := preferPrintedError(errors.New(http.StatusText(reply.StatusCode)), report.Message)
	switch reply.StatusCode {
	case http.StatusNotFound:
		return cnm.E("", cnm.NotFound, err)
	case http.StatusNotImplemented:
		return cnm.E("", cnm.Unsupported, err)
	default:
		return err
	}
}

// do sends a request whose answer does not matter. It has no deadline, since a container may take long to stop.
func (h *host) do(ctx context.Context, method, path string, body io.Reader) error {
	reply, err := h.request(ctx, method, path, body)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, io.LimitReader(reply.Body, maxAnswer))
	return errors.Join(err, reply.Body.Close())
}

// post sends a value as JSON.
func post[T any](ctx context.Context, h *host, path string, value T) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}

	return h.do(ctx, http.MethodPost, path, bytes.NewReader(body))
}

// get decodes the answer to a GET request.
func get[T any](ctx context.Context, h *host, path string) (T, error) {
	out, _, err := getWithHostTime[T](ctx, h, path)
	return out, err
}

// getWithHostTime decodes Docker's JSON answer to a GET request. It also returns the host's time from the Date header,
// in whole seconds, or zero if that header is missing.
func getWithHostTime[T any](ctx context.Context, h *host, path string) (out T, now time.Time, _ error) {
	ctx, cancel := withRequestTimeout(ctx)
	defer cancel()

	reply, err := h.request(ctx, http.MethodGet, path, nil)
	if err != nil {
		return out, now, err
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	text, err := io.ReadAll(io.LimitReader(reply.Body, maxAnswer))
	if err == nil {
		err = json.Unmarshal(text, &out)
	}

	now, _ = http.ParseTime(reply.Header.Get("Date")) // without it, every container counts as just started
	return out, now, err
}

// details is a container, as in docker inspect.
type details struct {
	Name         string
	State        placement.State
	RestartCount int
	HostConfig   hostConfig
	Config       struct {
		Image  string
		Labels map[string]string
		// ExposedPorts has keys such as "53/udp".
		ExposedPorts map[string]struct{}
	}
	NetworkSettings struct {
		Networks map[string]placement.Addresses
	}
	// uptime is a lower bound of the time since its last start.
	uptime time.Duration
}

func (h *host) inspect(ctx context.Context, id string) (details, error) {
	out, now, err := getWithHostTime[details](ctx, h, containerPath(id)+"/json")
	out.uptime = max(now.Sub(out.State.StartedAt), 0)
	return out, err
}
