package deploy

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/internal/inputfile"
)

const (
	// answerTime bounds one question to a host.
	answerTime = time.Minute
	// maxAnswer bounds its answer, in bytes.
	maxAnswer = 256 << 20
)

// dockerAPI asks a host's Docker through "docker system dial-stdio". That reaches whatever Compose reaches, with the same
// credentials, and costs one login for all questions. It is not safe for concurrent use.
type dockerAPI struct {
	dial func() *exec.Cmd

	// cmd is nil while there is no connection.
	cmd      *exec.Cmd
	requests io.WriteCloser
	pipe     io.Closer
	replies  *bufio.Reader
	stderr   bytes.Buffer
}

func (d *dockerAPI) connect() error {
	cmd := d.dial()
	d.stderr.Reset()
	cmd.Stderr, cmd.WaitDelay = &d.stderr, 100*time.Millisecond // the master of a shared SSH connection keeps the pipe
	requests, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	replies, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		d.cmd, d.requests, d.pipe, d.replies = cmd, requests, replies, bufio.NewReader(replies)
	}
	return err
}

func (d *dockerAPI) close() {
	if d.cmd != nil {
		_, _, _ = d.requests.Close(), d.cmd.Process.Kill(), d.cmd.Wait() // it may have exited
		d.cmd = nil
	}
}

// call sends a request without a body. It connects again if the connection has ended since the last one, as during a long build.
func (d *dockerAPI) call(ctx context.Context, method, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, answerTime, errors.New("no answer within a minute"))
	defer cancel()
	fresh := d.cmd == nil
	if fresh {
		if err := d.connect(); err != nil {
			return nil, err
		}
	}
	status, body, err := d.exchange(ctx, method, path)
	if err != nil {
		d.close()
		if !fresh && ctx.Err() == nil {
			return d.call(ctx, method, path)
		}
		return nil, explain(cmp.Or(context.Cause(ctx), err), d.stderr.String())
	}
	if status >= http.StatusBadRequest {
		var report struct{ Message string }
		_ = json.Unmarshal(body, &report) // without a message, the status must do
		return nil, explain(errors.New(http.StatusText(status)), report.Message)
	}
	return body, nil
}

func (d *dockerAPI) exchange(ctx context.Context, method, path string) (status int, body []byte, _ error) {
	pipe := d.pipe
	defer context.AfterFunc(ctx, func() { _ = pipe.Close() })()
	request, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, nil)
	if err == nil {
		err = request.Write(d.requests)
	}
	if err != nil {
		return 0, nil, err
	}
	reply, err := http.ReadResponse(d.replies, request)
	if err != nil {
		return 0, nil, err
	}
	defer reply.Body.Close() //nolint:errcheck // read only
	body, err = io.ReadAll(io.LimitReader(reply.Body, maxAnswer))
	return reply.StatusCode, body, err
}

// get decodes the answer to a GET request.
func get[T any](ctx context.Context, d *dockerAPI, path string) (out T, _ error) {
	body, err := d.call(ctx, http.MethodGet, path)
	if err == nil {
		err = json.Unmarshal(body, &out)
	}
	return out, err
}

// explain replaces an error by what the failed program has printed, if anything.
func explain(err error, printed string) error {
	if words := strings.Fields(printed); len(words) > 0 {
		return errors.New(inputfile.Shorten(strings.Join(words, " ")))
	}
	return err
}

// output runs a program, and returns what it prints.
func output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	out, err := cmd.Output()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return "", explain(fmt.Errorf("%s: %w", cmd.Args[0], err), stderr.String())
	}
	return strings.TrimSpace(string(out)), nil
}
