package resolver

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// trip asks upstreams for one flight. It sends from one goroutine, and takes the answers to
// all that it has sent until one of them is good enough: an answer that comes when the next
// upstream has been asked already counts too.
type trip struct {
	forwarder *Forwarder
	query     *query // a copy
	upstreams []Upstream
	servers   []server // the upstreams, in the order in which they are asked
	began     time.Time
	// stretch is how many times as long as usual clients wait.
	stretch float64
	// framed is the message, with room for its length before it; edns reports whether it has
	// an OPT record of ours.
	framed []byte
	edns   bool

	open    []*attempt // what is not answered yet
	sent    int
	answers chan *exchange

	// last is the latest answer that says that there is none, cut one that is not whole.
	last, cut *answer
	errs      []string
}

// server is an upstream, with the places that it is asked from.
type server struct {
	rank int // among the servers of the trip
	ways []way
	// used is how many of the ways are: the second one is used when the first fails.
	used int
	// done is set when the server has said that it cannot help.
	done bool
}

func newTrip(f *Forwarder, q *query, upstreams []Upstream) *trip {
	t := &trip{
		forwarder: f, query: new(query), upstreams: upstreams, began: time.Now(), stretch: stretch(upstreams),
		answers: make(chan *exchange, mostAttempts),
	}
	t.query.copyFrom(q)
	t.compose(q.edns)
	return t
}

// compose makes the message: that of the client if it is special, and otherwise one that
// depends on nothing but what is in the key, and on whether it is to have an OPT record.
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

// order returns the upstreams, those last that have not answered lately.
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

// way sends a message without an OPT record if the client sent none: then a server that
// drops messages with one causes no delay.
func (t *trip) way(u *Upstream) way {
	p := t.forwarder.peer(*u)
	edns := t.query.do || t.query.edns && p.takesEDNS(t.began)
	return way{upstream: u, peer: p, plain: !edns}
}

// up reports whether to ask an upstream in its turn. Of one that is down, a question now
// and then finds out whether it still is, while the client gets its answer from others.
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

// run returns the answer: the first that has the name, or that says that it does not exist.
// An upstream that fails or refuses is no reason not to ask the next one, as libc does; what
// the last of them said is the answer if none does better.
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
			if a := t.hear(ctx, s, half); a != nil {
				return a
			}
			t.vary(ctx, s)
			a := t.hear(ctx, s, half)
			t.late()
			if a != nil {
				return a
			}
		}
	}
	if a := t.hear(ctx, nil, t.stretched(f.options.Deadline)); a != nil {
		return a
	}
	return t.failure()
}

// turn returns how long an upstream has before the next one is asked. Where clients wait for
// less than usual, there must be time for a second one.
func (t *trip) turn(s *server) time.Duration {
	turn := t.forwarder.options.Timeout
	if given := s.ways[0].upstream.Timeout; given > 0 {
		turn = min(turn, given/2)
	}
	return turn
}

func (t *trip) stretched(d time.Duration) time.Duration {
	return time.Duration(float64(d) * t.stretch)
}

// hear takes answers until one is good enough, until nothing is under way to the server (to
// any, if it is nil), or until the time is over. An answer that the name does not exist
// counts only when the servers before have had their time: they may know names that others
// do not.
func (t *trip) hear(ctx context.Context, s *server, wait time.Duration) *answer {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	var negative *answer
	var by *server
	for t.waits(func(x *attempt) bool { return s == nil || x.server == s && !s.done }) || negative != nil {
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

// negativeMargin is how long before the client's time is over the answer that the name does
// not exist counts in any case.
const negativeMargin = 250 * time.Millisecond

func (t *trip) waits(which func(*attempt) bool) bool { return slices.ContainsFunc(t.open, which) }

// waitsBefore reports whether something is under way to a server before this one.
func (t *trip) waitsBefore(s *server) bool {
	return t.waits(func(x *attempt) bool { return x.server.rank < s.rank })
}

// vary asks a silent server in other ways: by another route, and without an OPT record,
// since some servers drop messages that have one.
func (t *trip) vary(ctx context.Context, s *server) {
	if s.done {
		return
	}
	for _, x := range slices.Clone(t.open) {
		w := x.way
		if x.server != s || t.query.raw != nil || x.edns == w.plain {
			continue // the message is special, or the other kind was sent since
		}
		switch {
		case x.part != nil && !x.edns && !w.refused:
			w.plain = false // a datagram holds more for clients that say so
		case x.part == nil && x.edns:
			w.plain, w.refused = true, true
		default:
			continue
		}
		t.put(ctx, s, w)
	}
	t.elsewhere(ctx, s)
}

// late notes that an attempt has used up its time, though it may still be answered.
func (t *trip) late() {
	for _, x := range t.open {
		if !x.late {
			x.late = true
			t.note(x.way, context.DeadlineExceeded, x.sent)
		}
	}
}

// end forgets what is still under way.
func (t *trip) end() {
	for _, x := range t.open {
		if x.line != nil {
			x.line.end(&x.exchange)
		}
	}
}

// failure returns the answer that says that no upstream answered.
func (t *trip) failure() *answer {
	t.forwarder.failed.Add(1)
	switch {
	case t.cut != nil:
		return t.cut
	case t.last != nil:
		t.last.came = time.Now() // it is kept from now on
		return t.last
	}
	why := &reason{code: dns.ExtendedErrorCodeNoReachableAuthority, text: "no name server answered: " + strings.Join(t.errs, "; ")}
	const most = 200 // of a datagram of 512 bytes
	why.text = why.text[:min(len(why.text), most)]
	t.forwarder.options.Log.Debug("no name server answers", "name", nameText(t.query.name), "why", why.text)
	return failure(t.query, why)
}
