package fleet

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// requestTimeout bounds one question to a host.
	requestTimeout = time.Minute
	// maxAnswer bounds its answer, in bytes.
	maxAnswer = 256 << 20
)

// WithRequestTimeout returns a context for one question to a host.
func WithRequestTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, requestTimeout, errors.New("no answer within a minute"))
}

// Request sends a request to the host's Docker, and returns an error unless it succeeds. The caller must close the reply's body.
func (h *Host) Request(ctx context.Context, method, path string, body io.Reader) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, body)
	if err != nil {
		return nil, err
	}
	if request.ContentLength > 0 {
		request.Header.Set("Content-Type", "application/json")
	}

	reply, err := h.Gate.RoundTrip(request)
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

	err := PreferPrintedError(errors.New(http.StatusText(reply.StatusCode)), report.Message)
	switch reply.StatusCode {
	case http.StatusNotFound:
		return cnm.E("", cnm.NotFound, err)
	case http.StatusNotImplemented:
		return cnm.E("", cnm.Unsupported, err)
	default:
		return err
	}
}

// Do sends a request whose answer does not matter. It has no deadline, since a container may take long to stop.
func (h *Host) Do(ctx context.Context, method, path string, body io.Reader) error {
	reply, err := h.Request(ctx, method, path, body)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, io.LimitReader(reply.Body, maxAnswer))
	return errors.Join(err, reply.Body.Close())
}

// Post sends a value as JSON.
func Post[T any](ctx context.Context, h *Host, path string, value T) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}

	return h.Do(ctx, http.MethodPost, path, bytes.NewReader(body))
}

// Get decodes the answer to a GET request.
func Get[T any](ctx context.Context, h *Host, path string) (T, error) {
	out, _, err := GetWithHostTime[T](ctx, h, path)
	return out, err
}

// GetWithHostTime decodes Docker's JSON answer to a GET request. It also returns the host's time from the Date header,
// in whole seconds, or zero if that header is missing.
func GetWithHostTime[T any](ctx context.Context, h *Host, path string) (out T, now time.Time, _ error) {
	ctx, cancel := WithRequestTimeout(ctx)
	defer cancel()

	reply, err := h.Request(ctx, http.MethodGet, path, nil)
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

// Details is a container, as in docker inspect.
type Details struct {
	Name         string
	State        survey.State
	RestartCount int
	HostConfig   HostConfig
	Config       struct {
		Image  string
		Labels map[string]string
		// ExposedPorts has keys such as "53/udp".
		ExposedPorts map[string]struct{}
		Healthcheck  probeSchedule
		StopSignal   string
		// StopTimeout is in seconds, or nil for the default.
		StopTimeout *int
	}
	NetworkSettings struct {
		Networks map[string]survey.Addresses
	}
	// Uptime is a lower bound of the time since its last start.
	Uptime time.Duration
}

// Inspect describes a container, as docker inspect does.
func (h *Host) Inspect(ctx context.Context, id string) (Details, error) {
	out, now, err := GetWithHostTime[Details](ctx, h, ContainerPath(id)+"/json")
	out.Uptime = max(now.Sub(out.State.StartedAt), 0)
	return out, err
}

// ReadLogTail returns the end of a container's log, or "" if Docker cannot read it. flags are those of "docker logs".
func (f *Fleet) ReadLogTail(ctx context.Context, h *Host, id string, flags ...string) string {
	ctx, cancel := context.WithTimeout(ctx, OptionalTimeout)
	defer cancel()

	var printed strings.Builder
	args := slices.Concat([]string{"logs", "--tail=20"}, flags, []string{"--", id})
	if err := f.Programs.Docker(ctx, h, DockerCall{Args: args, Stdout: &printed, Stderr: &printed}); err != nil {
		return ""
	}

	return printed.String()
}

// HostConfig is the part of a container's settings that a move reads and updates.
type HostConfig struct{ RestartPolicy survey.RestartPolicy }
