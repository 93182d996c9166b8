package resolver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/miekg/dns"
)

// maxAttempts limits the messages sent upstream for one client query. The channel that receives the replies has this
// capacity, so it has room for all of them.
const maxAttempts = 32

// way is one path to an upstream server. A server may have two, which differ in the network namespace that the query is
// sent from.
type way struct {
	upstream *Upstream
	peer     *peer
	// The "plain" field is true if queries on this path are sent without EDNS, that is, without an OPT record. The
	// "refused" field is true if EDNS was turned off because an EDNS query on this path got no usable answer.
	plain, refused bool
	// errors counts the network errors on this path. The path is abandoned when the count reaches wayErrors.
	errors int
}

// wayErrors is the number of network errors after which a query stops trying an upstream server from a given network
// namespace.
const wayErrors = 2

// attempt is one query message sent to an upstream.
type attempt struct {
	exchange
	server *server
	way    *way
	line   *upstreamConn // the UDP socket that carries the query; nil for TCP
	sent   time.Time
	edns   bool
	// fresh is set if the socket was opened for this message.
	fresh bool
	// late is set once this attempt has been counted as a timeout. Its answer is still accepted.
	late bool
	// part is the truncated UDP answer that this attempt is fetching in full over TCP.
	part *answer
}

// put sends the query to upstream server s. The w parameter selects the network namespace to send from. The reply or
// error arrives on the t.answers channel.
func (t *trip) put(ctx context.Context, s *server, w *way) {
	if w.errors < wayErrors && w.upstream.barred(ctx) {
		w.errors = wayErrors
	}
	t.compose(!w.plain)
	for again := true; again && ctx.Err() == nil && w.errors < wayErrors && t.sent < maxAttempts; {
		t.sent++
		x := &attempt{server: s, way: w, sent: time.Now(), edns: t.edns && t.query.raw == nil}
		x.question, x.done = t.query.question, t.answers
		if w.upstream.Stream {
			t.stream(ctx, x)
			return
		}
		again = t.send(ctx, x)
	}
}

// send sends the query over UDP. It reports whether to retry on another socket.
func (t *trip) send(ctx context.Context, x *attempt) (again bool) {
	w := x.way
	l, fresh, err := w.peer.line(ctx, *w.upstream, false)
	if errors.Is(err, errPruned) {
		w.peer = t.forwarder.peer(*w.upstream)
		return true
	}
	if err == nil {
		x.line, x.fresh = l, fresh
		if err = l.start(&x.exchange, t.framed); err == nil {
			t.open = append(t.open, x)
			return false
		}
		if l.spent(err, fresh) {
			return true
		}
	}
	t.broken(ctx, x, err)
	return false
}

// stream sends the query over TCP, in a goroutine because connecting takes time.
func (t *trip) stream(ctx context.Context, x *attempt) {
	w, framed, question := *x.way, slices.Clone(t.framed), t.query.question
	t.open = append(t.open, x)
	t.forwarder.group.Go(func() {
		x.reply = w.peer.ask(ctx, *w.upstream, framed, question, true)
		x.done <- &x.exchange
	})
}

// take handles the reply to, or failure of, one message sent upstream, and retries if necessary. If the answer is
// usable, take returns it with the server that sent it.
func (t *trip) take(ctx context.Context, e *exchange) (*answer, *server) {
	at := slices.IndexFunc(t.open, func(x *attempt) bool { return &x.exchange == e })
	if at < 0 {
		return nil, nil // the attempt failed while it was being sent, and that error was already handled
	}
	x := t.open[at]
	t.open = slices.Delete(t.open, at, at+1)
	a, err := t.read(x)
	if err != nil {
		if x.line != nil && x.reply.err != nil && x.line.spent(err, x.fresh) {
			// The socket is at fault, not the server. For example, a reused socket may report an error that belongs to
			// an earlier query. Send the query again.
			t.put(ctx, x.server, x.way)
			return nil, nil
		}
		if x.part != nil {
			// The retry over TCP failed. Keep the truncated UDP answer, in case no other upstream gives a complete one.
			t.cut, err = x.part, errors.Join(errCut, err)
		}
		t.broken(ctx, x, err)
		return nil, nil
	}
	x.way.peer.succeeded()
	switch {
	case x.edns && (a.rcode == dns.RcodeFormatError || a.rcode == dns.RcodeNotImplemented):
		// A server without EDNS support replies with FORMERR or NOTIMP (RFC 6891, section 7). Retry without EDNS.
		x.way.plain, x.way.refused = true, true
		t.put(ctx, x.server, x.way)
		return nil, nil
	case a.rcode == dns.RcodeRefused && x.server.used < len(x.server.ways):
		// Many servers refuse queries from unknown source addresses, so retry from the host's namespace.
		t.last = a
		t.elsewhere(ctx, x.server)
		return nil, nil
	case a.rcode == dns.RcodeServerFailure, a.rcode == dns.RcodeRefused, a.rcode == dns.RcodeNotImplemented, a.rcode == dns.RcodeFormatError:
		t.last, x.server.done = a, true
		return nil, nil
	}
	if x.way.refused && !x.edns {
		x.way.peer.refusesEDNS()
	}
	if a.truncated() {
		t.retryTCP(ctx, x, a)
		return nil, nil
	}
	a.life = min(a.life, t.forwarder.options.MaxTTL)
	return a, x.server
}

// retryTCP repeats a query over TCP because the UDP answer was truncated. The "part" parameter is the truncated answer.
func (t *trip) retryTCP(ctx context.Context, x *attempt, part *answer) {
	if t.sent == maxAttempts {
		t.cut = part
		return
	}
	t.sent++
	t.compose(x.edns)
	more := &attempt{server: x.server, way: x.way, sent: time.Now(), edns: x.edns, fresh: true, part: part}
	more.done = t.answers
	t.stream(ctx, more)
}

// read parses the reply to attempt x, or returns the error that the attempt failed with.
func (t *trip) read(x *attempt) (*answer, error) {
	r := x.reply
	if r.err != nil {
		return nil, r.err
	}
	if r.cut {
		return &answer{wire: t.query.appendReply(nil, bitTC|bitRA, 0), end: headerSize + len(t.query.question)}, nil
	}
	a, err := parseAnswer(r.msg, t.query.question, t.query.raw != nil)
	if err != nil {
		return nil, fmt.Errorf("answer of %s: %w", x.way.upstream.Address, err)
	}
	if x.part != nil && a.truncated() {
		return nil, errCut
	}
	return a, nil
}

// errCut is returned when an upstream's answer is truncated and cannot be fetched in full over TCP.
var errCut = errors.New("does not give the whole answer by TCP")

// broken records that attempt x failed with a network error or a malformed answer. It resends the query in two cases:
//
//   - If x was a TCP retry of a truncated answer, it retries over UDP with EDNS, unless EDNS was already tried or the
//     query must be forwarded unchanged.
//   - If the server was unreachable, it retries from another network namespace.
func (t *trip) broken(ctx context.Context, x *attempt, err error) {
	if ctx.Err() != nil {
		return
	}
	t.note(x.way, err, time.Time{})
	x.way.errors++
	if x.part != nil && !x.edns && !x.way.refused && t.query.raw == nil {
		// Retry with an OPT record, which allows a larger UDP answer.
		x.way.plain = false
		t.put(ctx, x.server, x.way)
	}
	if unreachable(err) {
		t.elsewhere(ctx, x.server)
	}
}

// elsewhere sends the query to server s from each network namespace that has not been tried yet.
func (t *trip) elsewhere(ctx context.Context, s *server) {
	for s.used < len(s.ways) {
		s.used++
		t.put(ctx, s, &s.ways[s.used-1])
	}
}

// unreachable reports whether err means that the server cannot be reached from this network namespace, so that querying
// it from another namespace may work.
func unreachable(err error) bool {
	for _, code := range []syscall.Errno{
		syscall.ENETUNREACH, syscall.EHOSTUNREACH, syscall.ENETDOWN, syscall.EADDRNOTAVAIL, syscall.EAFNOSUPPORT,
		syscall.EACCES, syscall.EPERM, // dropped by a firewall
		syscall.ECONNREFUSED, // also from a firewall that rejects with port unreachable
	} {
		if errors.Is(err, code) {
			return true
		}
	}
	return false
}

// note counts a failed attempt against its upstream server, and logs if the server is now considered down. The failure
// does not count if the server has answered another query since this one was sent.
func (t *trip) note(w *way, err error, sent time.Time) {
	f := t.forwarder
	if errors.Is(err, context.DeadlineExceeded) {
		f.timeouts.Add(1)
	} else if f.ctx.Err() == nil {
		f.errors.Add(1)
	}
	ours := errors.Is(err, errSockets) || errors.Is(err, errLineBusy) || errors.Is(err, errClosed)
	if !ours && f.ctx.Err() == nil && w.peer.failed(sent) {
		f.options.Log.Debug("name server does not answer", "server", w.upstream.Address, "from", w.upstream.Key, "error", err)
	}
	if len(t.errs) < 4 {
		t.errs = append(t.errs, w.upstream.Address.String()+": "+forClient(err))
	}
}

// forClient describes an error for a client. It omits details of the host, such as the paths in a dialer's error.
func forClient(err error) string {
	var code syscall.Errno
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return "timeout"
	case errors.As(err, &code):
		return code.Error()
	}
	for _, known := range []error{errCut, errMessage, errSockets, errLineBusy} {
		if errors.Is(err, known) {
			return known.Error()
		}
	}
	return "cannot be reached"
}
