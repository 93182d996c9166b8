package plugin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// activateMethod is the first method called on a plugin.
const activateMethod = "Plugin.Activate"

// mediaType is the media type of requests in version 1.2 of Docker's plugin protocol. The Content-Type of replies is
// not checked, because it varies between plugins.
const mediaType = "application/vnd.docker.plugins.v1.2+json"

// Plugin is a handle to a plugin. It is safe for concurrent use, and stays valid when the plugin's process restarts.
// Registry.Get returns one.
type Plugin struct {
	registry    *Registry
	name        string
	activations atomic.Uint64

	mu      sync.Mutex // guards the fields below
	current *session   // nil if the plugin is not activated
	// client, if not nil, is the embedding program's client for the plugin, from Options.Find.
	client Client
}

// Name returns the name that the plugin was found by.
func (p *Plugin) Name() string { return p.name }

// Activations returns how often the plugin has been activated. It changes when the plugin restarts, after which cached
// replies may be stale.
func (p *Plugin) Activations() uint64 { return p.activations.Load() }

// forget clears the plugin's current session if that session is s. A nil s matches any session, and also makes forget
// close the session's idle connections.
func (p *Plugin) forget(s *session) {
	p.mu.Lock()
	current := p.current
	if s == nil || s == current {
		p.current = nil
	}
	p.mu.Unlock()
	if s == nil && current != nil {
		current.retire()
	}
}

// has reports whether s is the current session.
func (p *Plugin) has(s *session) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.current == s
}

// Call calls a plugin method, such as NetworkDriver.Join. The request is sent as JSON; a nil request is sent without a
// body. The response is decoded into reply, which must be a pointer or nil. The plugin may omit any field.
//
// If Call cannot connect, it retries for as long as the options allow, and then returns Unavailable. It never sends a
// request twice. It returns Unavailable if the connection breaks before the response, Timeout if the response is late,
// and Internal if the response is invalid. In these three cases, MayHaveHappened is true for the error. An error that
// the plugin reports is an *Error, and a missing method is NotImplemented.
func (p *Plugin) Call(ctx context.Context, method string, request, reply any) error {
	return noRetryOf(ctx).reached(ctx, p.name, func(ctx context.Context) error { return p.call(ctx, method, request, reply, false) })
}

// Repeat calls an idempotent plugin method. Unlike [Plugin.Call], it sends the request again if the plugin restarts
// before it has answered.
func (p *Plugin) Repeat(ctx context.Context, method string, request, reply any) error {
	return noRetryOf(ctx).reached(ctx, p.name, func(ctx context.Context) error { return p.call(ctx, method, request, reply, true) })
}

func (p *Plugin) call(ctx context.Context, method string, request, reply any, repeat bool) error {
	op := fmt.Sprintf("plugin %q", p.name)
	p.mu.Lock()
	client := p.client
	p.mu.Unlock()
	if client != nil {
		return cnm.Wrap(op, cnm.Wrap(method, p.callForeign(ctx, client, method, request, reply)))
	}
	var body []byte
	if request != nil {
		var err error
		if body, err = json.Marshal(request); err != nil {
			return cnm.E(op, cnm.Internal, fmt.Errorf("%s: %w", method, err))
		}
	}
	ctx, done, err := p.registry.begin(ctx)
	if err != nil {
		return cnm.Wrap(op, unsent{err})
	}
	defer done()
	err = p.retry(ctx, true, repeat, func() error {
		before := p.Activations()
		s, err := p.session(ctx)
		if err == nil {
			err = s.require(typeOf(method))
		}
		if err != nil {
			return err
		}
		if p.Activations() == before {
			return s.exchange(context.WithValue(ctx, resumed{}, true), method, body, reply)
		}
		return s.exchange(ctx, method, body, reply)
	})
	if err != nil {
		return cnm.E(op, cnm.KindOf(err), fmt.Errorf("%s: %w", method, err))
	}
	return nil
}

// exchange sends one request and reads the answer.
func (s *session) exchange(ctx context.Context, method string, body []byte, reply any) error {
	limit := s.plugin.registry.options.CallTimeout
	timed, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	request, err := http.NewRequestWithContext(timed, http.MethodPost, s.url(method), bytes.NewReader(body))
	if err != nil {
		return unsent{cnm.E("", cnm.Internal, err)}
	}
	request.Host = s.address.host()
	request.Header.Set("Accept", mediaType)
	request.Header.Set("Content-Type", mediaType)
	request.Header.Set("User-Agent", "libnetwork")
	response, err := s.transport.RoundTrip(request)
	if err != nil {
		return s.failure(ctx, timed, err)
	}
	defer response.Body.Close() //nolint:errcheck // it was only read
	answer, err := io.ReadAll(io.LimitReader(response.Body, maxReply+1))
	if err != nil {
		return s.failure(ctx, timed, err)
	}
	if len(answer) > maxReply {
		return protocolError("the answer is longer than %d bytes", maxReply)
	}
	return decode(response.StatusCode, answer, reply)
}

func (s *session) url(method string) string {
	scheme := "http"
	if s.address.tls != nil {
		scheme = "https"
	}
	return scheme + "://" + s.address.host() + "/" + method
}

// failure classifies the error of an HTTP request that got no response. The returned error has a cnm.Kind, and records
// whether the request may have reached the plugin.
func (s *session) failure(ctx, timed context.Context, err error) error {
	var early unsent
	sent := !errors.As(err, &early)
	switch {
	case ctx.Err() != nil:
		err = Uncertain(ended(ctx))
	case timed.Err() != nil:
		err = Uncertain(cnm.E("", cnm.Timeout, fmt.Errorf("no answer within %s", s.plugin.registry.options.CallTimeout)))
	case isCertificate(err):
		sent = false
		err = cnm.E("", cnm.Forbidden, fmt.Errorf("TLS with %s failed; check CAFile, CertFile and KeyFile on both sides: %w", s.address.at, err))
	case sent:
		s.lost.Store(true)
		err = broken{Uncertain(cnm.E("", cnm.Unavailable, fmt.Errorf("the connection broke before the answer: %w", err)))}
	case isKnown(early.error):
		err = early.error
	default:
		s.lost.Store(true)
		err = cnm.E("", cnm.Unavailable, early.error)
	}
	if sent {
		return err
	}
	return unsent{err}
}

// isKnown reports whether an error already has a kind.
func isKnown(err error) bool {
	var known *cnm.Error
	return errors.As(err, &known)
}

// ended returns the error for a context that has ended.
func ended(ctx context.Context) error {
	cause := context.Cause(ctx)
	if isKnown(cause) {
		return cause
	}
	return cnm.E("", cnm.Timeout, cause)
}

// Bounds of the exponential backoff between attempts.
const (
	firstWait = 50 * time.Millisecond
	maxWait   = 4 * time.Second
)

// retry calls the attempt callback until it succeeds, fails permanently or times out. If the "missing" parameter is
// true, retry also continues while the plugin's socket or spec file does not exist. If the "repeat" parameter is true,
// retry also continues after a broken connection.
func (p *Plugin) retry(ctx context.Context, missing, repeat bool, attempt func() error) error {
	limit := p.registry.options.RetryFor
	until := time.Now().Add(limit)
	for pause := (backoff.Backoff{First: firstWait, Max: maxWait}); ; {
		err := attempt()
		var early unsent
		transient := errors.Is(err, cnm.Unavailable) || errors.Is(err, errRestarted) || (missing && errors.Is(err, cnm.NotFound))
		again := (errors.As(err, &early) && transient) || (repeat && errors.As(err, new(broken)))
		left := time.Until(until)
		if !again || limit == 0 {
			return err
		}
		if left <= 0 && !errors.As(err, &early) { // the request was sent, so it may have taken effect
			return cnm.E("", cnm.Unavailable, fmt.Errorf("keeps dropping the connection for %s: %w", limit, err))
		}
		if left <= 0 {
			return unsent{cnm.E("", cnm.Unavailable, fmt.Errorf("cannot be reached for %s; is it running? %w", limit, err))}
		}
		if backoff.Sleep(ctx, min(pause.Next(), left)) != nil {
			if errors.Is(err, context.Cause(ctx)) {
				return err
			}
			return unsent{cnm.E("", cnm.KindOf(ended(ctx)), fmt.Errorf("%w; %w", ended(ctx), err))}
		}
	}
}
