package deploy

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
)

// logs implements the verb logs. It runs Compose for all hosts in parallel, and merges their lines.
func (j *job) logs(ctx context.Context) error {
	services, err := j.selectNamedServices()
	if err != nil {
		return err
	}
	if _, err := j.survey(ctx, scope{}); err != nil {
		return err
	}

	unreachable := j.fleet.unreachableError()
	if unreachable != nil && j.options.follow { // such a command may never reach the final error
		j.notef("warning: %v\n", unreachable)
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	output := &sharedOutput{to: j.stdout, failed: cancel}

	errs := forEachHost(j.fleet.hosts, func(_ int, h *host) error { return j.showLogs(ctx, h, services, output) })
	if ctx.Err() != nil { // the user has seen enough
		return statusInterrupted
	}

	return errors.Join(append(errs, unreachable)...)
}

func (j *job) showLogs(ctx context.Context, h *host, services []string, output io.Writer) error {
	present := j.project.placement.ServicesWithContainers(&h.Facts, services)
	if len(present) == 0 {
		return nil
	}

	call, err := j.compose.prepareCall(h, "logs", j.options.forwardFlags(), present)
	if err != nil {
		return err
	}

	lines := &lineWriter{to: output}
	if !j.options.noLogPrefix {
		lines.prefix = h.Name + " "
	}
	call.stdout = lines

	return cnm.Wrap(h.Name+": docker compose logs", j.fleet.programs.docker(ctx, h, call))
}

// sharedOutput is a writer for several goroutines. It calls failed after an error.
type sharedOutput struct {
	mu     sync.Mutex
	to     io.Writer
	failed func()
}

// Write implements io.Writer.
func (o *sharedOutput) Write(text []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()

	n, err := o.to.Write(text)
	if err != nil {
		o.failed()
	}

	return n, err
}

// maxLogLine is the length, in bytes, after which lineWriter breaks a line.
const maxLogLine = 16 << 20

// lineWriter writes whole lines with a prefix, so that those of several sources do not mix.
type lineWriter struct {
	to     io.Writer
	prefix string
	// rest is the start of a line whose end has not arrived.
	rest []byte
}

// Write passes on the complete lines of text in one write, each with the prefix. It keeps an incomplete last line for
// the next call, unless that has grown beyond maxLogLine.
func (w *lineWriter) Write(text []byte) (int, error) {
	end := bytes.LastIndexByte(text, '\n') + 1

	var lines bytes.Buffer
	for line := range bytes.Lines(text[:end]) {
		lines.WriteString(w.prefix)
		lines.Write(w.rest)
		lines.Write(line)
		w.rest = nil
	}
	w.rest = append(w.rest, text[end:]...)

	_, err := lines.WriteTo(w.to)
	if err == nil && len(w.rest) > maxLogLine {
		err = w.flush()
	}

	return len(text), err
}

// flush ends an incomplete line.
func (w *lineWriter) flush() error {
	if len(w.rest) == 0 {
		return nil
	}
	_, err := w.Write([]byte("\n"))

	return err
}
