package resolver

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// trip is the state of one client query while it is being forwarded to the upstream servers. One goroutine sends all
// the upstream queries. The first good answer is accepted, even if it comes from an earlier server after the next
// server has been queried.
type trip struct {
	forwarder *Forwarder
	query     *query // a copy of the client's query
	upstreams []Upstream
	servers   []server // the upstreams, in query order
	began     time.Time
	// stretch is the factor, at least 1, by which this query's time limits are multiplied. It is above 1 if the
	// client's resolv.conf sets a timeout longer than the default 5 seconds.
	stretch float64
	// framed is the query message, preceded by two bytes for the TCP length.
	framed []byte
	// edns is true if the outgoing query (trip.framed) has an EDNS OPT record that this resolver added.
	edns bool

	open    []*attempt // unanswered attempts
	sent    int
	answers chan *exchange

	// The "last" field holds the most recent error answer, such as SERVFAIL. The "cut" field holds a truncated answer.
	// The client gets one of these two answers if no better one arrives.
	last, cut *answer
	errs      []string
}

// server is an upstream name server, and the network namespaces from which it can be queried.
type server struct {
	rank int // position in the trip's query order
	ways []way
	// used is the number of paths in server.ways that the query has tried so far. The second path is tried only after
	// the first has failed.
	used int
	// done is set once the server has answered with an error.
	done bool
}

func newTrip(f *Forwarder, q *query, upstreams []Upstream) *trip {
	t := &trip{
		forwarder: f, query: new(query), upstreams: upstreams, began: time.Now(), stretch: stretch(upstreams),
		answers: make(chan *exchange, maxAttempts),
	}
	t.query.copyFrom(q)
	t.compose(q.edns)
	return t
}

// compose builds the upstream query in t.framed. If the client's query has records or EDNS options that must be
// forwarded (query.raw is set), compose copies it unchanged. Otherwise it builds a new query from the client's question
// and flags, and adds an OPT record if edns is true.
func (t *trip) compose(edns bool) {
	q := t.query
	if t.framed != nil && (q.raw != nil || edns == t.edns) {
		return
	}
	t.framed = append(t.framed[:0], 0, 0)
	if q.raw != nil {
		t.framed = append(t.framed, q.raw...)
		return
	}
	t.edns = edns
	msg := q.appendReply(make([]byte, 0, headerSize+maxName+4+optSize), 0, 0)
	setFlags(msg, q.flags&(bitRD|bitAD|bitCD))
	if edns {
		msg = appendOPT(msg, ownSize, q.do, 0, nil)
	}
	t.framed = append(t.framed, msg...)
}

// order returns the upstreams in query order, with those that are down last.
func (t *trip) order() []server {
	first := make([]server, 0, len(t.upstreams))
	var last []server
	for i := range t.upstreams {
		u := &t.upstreams[i]
		s := server{ways: []way{t.way(u)}, used: 1}
		if u.Fallback != nil {
			s.ways = append(s.ways, t.way(u.Fallback))
		}
		if len(t.upstreams) > 1 || len(s.ways) > 1 {
			up := slices.IndexFunc(s.ways, t.up)
			if up < 0 {
				last = append(last, s)
				continue
			}
			s.ways[0], s.ways[up] = s.ways[up], s.ways[0]
		}
		first = append(first, s)
	}
	all := append(first, last...)
	for i := range all {
		all[i].rank = i
	}
	return all
}

// way returns the initial state for querying upstream u. The upstream query uses EDNS only if the client's query did.
// Some servers drop EDNS queries, and clients that do not use EDNS should not be delayed by that.
func (t *trip) way(u *Upstream) way {
	p := t.forwarder.peer(*u)
	edns := t.query.do || (t.query.edns && p.takesEDNS(t.began))
	return way{upstream: u, peer: p, plain: !edns}
}

// up reports whether an upstream is considered reachable. For an upstream that is down, it occasionally starts a probe
// in the background. The client does not wait for the probe, and gets its answer from the other upstreams.
func (t *trip) up(w way) bool {
	up, probe := w.peer.state(t.began)
	if probe {
		f, framed := t.forwarder, slices.Clone(t.framed)
		f.group.Go(func() {
			ctx, cancel := context.WithTimeout(f.ctx, clientTimeout)
			defer cancel()
			if w.upstream.barred(ctx) {
				return
			}
			if r := w.peer.ask(ctx, *w.upstream, framed, t.query.question, w.upstream.Stream); r.err == nil {
				w.peer.succeeded()
			}
		})
	}
	return up
}

// run queries the upstreams and returns the first positive or negative answer. Like libc, it tries the next upstream
// after one fails or refuses. If all of them fail, it returns the last error answer.
func (t *trip) run() *answer {
	f := t.forwarder
	ctx, cancel := context.WithDeadline(f.ctx, t.began.Add(t.stretched(f.options.Deadline)))
	defer cancel()
	defer t.end()
	t.servers = t.order()
	for range f.options.Attempts {
		for i := range t.servers {
			s := &t.servers[i]
			if s.done {
				continue
			}
			for n := range s.used {
				t.put(ctx, s, &s.ways[n])
			}
			half := t.turn(s) / 2
			if a := t.awaitAnswer(ctx, s, half); a != nil {
				return a
			}
			t.vary(ctx, s)
			a := t.awaitAnswer(ctx, s, half)
			t.late()
			if a != nil {
				return a
			}
		}
	}
	if a := t.awaitAnswer(ctx, nil, t.stretched(f.options.Deadline)); a != nil {
		return a
	}
	return t.failure()
}

// turn returns how long to wait for an upstream before querying the next. Except for a relay, the result is at most
// half of the client's timeout, to leave time for a second upstream.
func (t *trip) turn(s *server) time.Duration {
	if s.ways[0].upstream.Relay {
		return clientTimeout
	}

	turn := t.forwarder.options.Timeout
	if given := s.ways[0].upstream.Timeout; given > 0 {
		turn = min(turn, given/2)
	}
	return turn
}

func (t *trip) stretched(d time.Duration) time.Duration {
	return time.Duration(float64(d) * t.stretch)
}

// awaitAnswer waits for a usable answer and returns it. It gives up after the given duration, or when no query to
// server s is pending. If s is nil, it gives up when no query at all is pending.
//
// A negative answer, such as NXDOMAIN, is not returned at once if a server earlier in the upstream list has yet to
// answer. The earlier server may know a name that later servers do not.
func (t *trip) awaitAnswer(ctx context.Context, s *server, wait time.Duration) *answer {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	var negative *answer
	var by *server
	for t.waits(func(x *attempt) bool { return s == nil || (x.server == s && !s.done) }) || negative != nil {
		select {
		case e := <-t.answers:
			a, from := t.take(ctx, e)
			switch {
			case a != nil && (!a.negative() || !t.waitsBefore(from)):
				return a
			case a != nil && negative == nil:
				negative, by = a, from
				timer.Reset(time.Until(t.began.Add(t.stretched(t.forwarder.options.Wait) - negativeMargin)))
			case negative != nil && !t.waitsBefore(by):
				return negative
			}
		case <-timer.C:
			return negative
		case <-ctx.Done():
			return negative
		}
	}
	return nil
}

// negativeMargin is how long before the client's deadline a delayed negative answer is sent at the latest. A negative
// answer is delayed while a preferred upstream server may still give a positive one.
const negativeMargin = 250 * time.Millisecond

func (t *trip) waits(which func(*attempt) bool) bool { return slices.ContainsFunc(t.open, which) }

// waitsBefore reports whether a query is pending for a server ranked before s.
func (t *trip) waitsBefore(s *server) bool {
	return t.waits(func(x *attempt) bool { return x.server.rank < s.rank })
}

// vary resends the query to a server that has not answered. It sends one copy without an OPT record, because some
// servers drop EDNS queries. If a TCP retry of a truncated answer is pending, it tries UDP with an OPT record instead.
// It also sends the query from another network namespace.
func (t *trip) vary(ctx context.Context, s *server) {
	if s.done || s.ways[0].upstream.Relay {
		return
	}
	for _, x := range slices.Clone(t.open) {
		w := x.way
		if x.server != s || t.query.raw != nil || x.edns == w.plain {
			continue // another server's attempt, a query that must stay unchanged, or one whose EDNS setting was already switched
		}
		switch {
		case x.part != nil && !x.edns && !w.refused:
			w.plain = false // EDNS allows a larger UDP answer
		case x.part == nil && x.edns:
			w.plain, w.refused = true, true
		default:
			continue
		}
		t.put(ctx, s, w)
	}
	t.elsewhere(ctx, s)
}

// late records a timeout for each unanswered attempt that does not have one recorded yet. The attempts stay pending, so
// a late answer is still accepted.
func (t *trip) late() {
	for _, x := range t.open {
		if !x.late {
			x.late = true
			t.note(x.way, context.DeadlineExceeded, x.sent)
		}
	}
}

// end unregisters the attempts that are still pending.
func (t *trip) end() {
	for _, x := range t.open {
		if x.line != nil {
			x.line.end(&x.exchange)
		}
	}
}

// failure returns the answer when no upstream gave a usable one: a truncated answer, the last error, or SERVFAIL.
func (t *trip) failure() *answer {
	t.forwarder.failed.Add(1)
	switch {
	case t.cut != nil:
		return t.cut
	case t.last != nil:
		t.last.came = time.Now() // count the error answer's cache lifetime from now
		return t.last
	}
	why := &reason{code: dns.ExtendedErrorCodeNoReachableAuthority, text: "no name server answered: " + strings.Join(t.errs, "; ")}
	const most = 200 // the reason must fit in a 512-byte datagram
	why.text = why.text[:min(len(why.text), most)]
	t.forwarder.options.Log.Debug("no name server answers", "name", nameText(t.query.name), "why", why.text)
	return failure(t.query, why)
}
