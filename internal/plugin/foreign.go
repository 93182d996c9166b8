package plugin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// Client calls a plugin that the embedding program, such as Docker Engine, finds and manages.
type Client interface {
	// Call sends args as JSON to a method, such as NetworkDriver.Join, and reads the answer
	// into ret.
	Call(method string, args, ret any) error
}

// foreign looks up a plugin through Options.Find, which the embedding program provides. If the plugin is not found, the
// error is normally NotFound. If the wait parameter is true, the error is Unavailable instead, which keeps
// notifications to the plugin queued for a retry.
func (r *Registry) foreign(ctx context.Context, name, implements string, wait bool) (*Plugin, error) {
	op := fmt.Sprintf("plugin %q", name)
	var client Client
	err := r.callEmbedder(ctx, func() (err error) {
		client, err = r.lookUp(name, implements)
		return err
	})
	switch {
	case isInterrupted(err):
		return nil, cnm.Wrap(op, err)
	case err != nil && wait:
		return nil, cnm.E(op, cnm.Unavailable, err)
	case err != nil:
		return nil, cnm.E(op, cnm.NotFound, err)
	}
	p := r.handle(name)
	p.mu.Lock()
	p.client = client
	p.mu.Unlock()
	p.activations.CompareAndSwap(0, 1)
	return r.keep(p)
}

// lookup is a call of Options.Find. Its result is valid once done is closed.
type lookup struct {
	implements string
	done       chan struct{}
	client     Client
	err        error
}

// lookUp calls Options.Find, with at most one call in progress per plugin name. If a call is already running, lookUp
// waits for its result. If that call fails, lookUp starts a new one, because the failed call may have used an old
// address.
//
// Docker Engine needs this limit. Its overlapping lookups all keep retrying the address that the first lookup read, so
// they would never find a plugin that has moved.
func (r *Registry) lookUp(name, implements string) (Client, error) {
	for fresh := false; r.life.Err() == nil; fresh = true {
		r.mu.Lock()
		l, running := r.lookups[name]
		if !running {
			l = &lookup{implements: implements, done: make(chan struct{})}
			r.lookups[name] = l
		}
		r.mu.Unlock()
		if !running {
			l.client, l.err = r.options.Find(name, implements)
			r.mu.Lock()
			delete(r.lookups, name)
			r.mu.Unlock()
			close(l.done)
			return l.client, l.err
		}
		<-l.done
		if l.implements == implements && (l.err == nil || fresh) {
			return l.client, l.err
		}
	}
	return nil, unsent{errClosed()}
}

// callForeign makes one call through the embedding program's client, limited by CallTimeout. That client does its own
// retries.
func (p *Plugin) callForeign(ctx context.Context, client Client, method string, request, reply any) error {
	var answer json.RawMessage
	err := p.registry.callEmbedder(ctx, func() error { return client.Call(method, request, &answer) })
	if err != nil {
		return foreignError(err)
	}
	return decode(http.StatusOK, answer, reply)
}

// interrupted is the error for a call into the embedding program that did not return in time.
type interrupted struct{ error }

func (i interrupted) Unwrap() error { return i.error }

func isInterrupted(err error) bool {
	return errors.As(err, new(interrupted)) || errors.As(err, new(unsent))
}

// callEmbedder runs a callback that calls into the embedding program, and waits at most CallTimeout for it. It returns:
//
//   - the callback's own result, if the callback finished;
//   - an error of type "unsent", if the callback never ran;
//   - an error of type "interrupted", if callEmbedder stopped waiting.
//
// In the last case the callback may still be running, so the caller must not read the variables that it sets.
func (r *Registry) callEmbedder(ctx context.Context, do func() error) error {
	ctx, done, err := r.begin(ctx)
	if err != nil {
		return unsent{err}
	}
	if ctx.Err() != nil {
		done()
		return unsent{ended(ctx)}
	}
	result := make(chan error, 1)
	go func() { // runs until the callback returns; Close waits for it
		defer done()
		result <- do()
	}()
	timed, cancel := context.WithTimeout(ctx, r.options.CallTimeout)
	defer cancel()
	select {
	case err := <-result:
		return err
	case <-timed.Done():
	}
	// If the result arrived at the same time as the deadline, prefer the result.
	select {
	case err := <-result:
		return err
	default:
	}
	if ctx.Err() != nil {
		return interrupted{ended(ctx)}
	}
	return interrupted{cnm.E("", cnm.Timeout, fmt.Errorf("no answer within %s", r.options.CallTimeout))}
}

// notFoundText is the body of Go's http.NotFound, which a client without typed errors returns as its error text.
const notFoundText = "404 page not found"

// foreignError classifies an error from the embedding program's plugin client. It separates errors that the plugin
// itself reported from connection errors, which do not mean that the plugin refused the request.
func foreignError(err error) error {
	var opening *net.OpError
	var transport net.Error
	var syntax *json.SyntaxError
	var kind *json.UnmarshalTypeError
	switch {
	case isInterrupted(err):
		if errors.As(err, new(unsent)) {
			return err
		}
		return Uncertain(err)
	case errors.As(err, &opening) && opening.Op == "dial":
		return unsent{cnm.E("", cnm.Unavailable, err)}
	case errors.As(err, &transport) && transport.Timeout(), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return Uncertain(cnm.E("", cnm.Timeout, err))
	case errors.As(err, &transport), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return broken{Uncertain(cnm.E("", cnm.Unavailable, err))}
	case errors.As(err, &syntax), errors.As(err, &kind):
		return protocolError("the answer cannot be read: %w", err)
	case strings.Contains(err.Error(), notFoundText):
		return cnm.E("", cnm.Unsupported, fmt.Errorf("%w: %w", NotImplemented, err))
	}
	return answeredError(0, err.Error())
}
