package etcd

import (
	"context"
	"errors"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/connectivity"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// This file chooses the one etcd member that gets all requests and watches. A member whose disk hangs still answers gRPC
// keepalives, so the etcd client's own round robin would keep sending it every third request.
//
// After a failed request, the members race: each is sent a linearizable read, and the first to answer is used from then
// on. While none answers, as without quorum, nothing changes, so the watches do not list their keys again.

const (
	// headStart is how long the member in use, or else the first one listed, has the race to itself.
	headStart = 200 * time.Millisecond
	// idleCheck is the interval at which the member in use is checked while there are watches. A watch on a member that
	// hangs is silent, like a watch on keys that do not change.
	idleCheck = 10 * time.Second
	// suspectPart divides Options.Timeout for Store.impatient.
	suspectPart = 5
)

// connect returns the client of the member to use. If that member has failed, it first looks for one that answers.
func (s *Store) connect(ctx context.Context) (*clientv3.Client, error) {
	endpoints := s.endpoints()
	if client, trusted := s.inUse(endpoints); trusted {
		return client, nil
	}
	select {
	case s.connecting <- struct{}{}:
		defer func() { <-s.connecting }()
	case <-ctx.Done():
		if client, _ := s.inUse(endpoints); client != nil {
			return client, nil
		}
		return nil, context.Cause(ctx)
	}
	if client, trusted := s.inUse(endpoints); trusted {
		return client, nil
	}
	if len(endpoints) == 0 {
		return nil, cnm.E(s.name, cnm.Unavailable, errors.New("no server is known"))
	}
	endpoint, answers := s.race(ctx, endpoints)
	client, err := s.clientOf(endpoint)
	if err != nil {
		return nil, s.wrap(err)
	}
	if s.use(endpoint, answers) {
		s.sweep(ctx, client)
	}
	return client, nil
}

// inUse returns the client of the member in use, or nil if there is none among the endpoints. The member is trusted unless
// it has failed and there is another to try.
func (s *Store) inUse(endpoints []string) (client *clientv3.Client, trusted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if client = s.clients[s.member]; client == nil || !slices.Contains(endpoints, s.member) {
		return nil, false
	}
	return client, len(endpoints) == 1 || (!s.doubted && client.ActiveConnection().GetState() == connectivity.Ready)
}

// race returns the first member to answer. If none does, it returns the one that had the head start.
func (s *Store) race(ctx context.Context, endpoints []string) (winner string, answers bool) {
	if len(endpoints) == 1 {
		return endpoints[0], true
	}
	s.mu.Lock()
	first := endpoints[max(0, slices.Index(endpoints, s.member))]
	s.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lead, endLead := context.WithTimeout(ctx, headStart)
	defer endLead()
	results := make(chan string, len(endpoints)) // "" for a member that has failed
	for _, endpoint := range endpoints {
		s.background.Go(func() {
			if endpoint == first {
				defer endLead()
			} else {
				<-lead.Done()
			}
			if ctx.Err() != nil || !s.answers(ctx, endpoint) {
				endpoint = ""
			}
			results <- endpoint
		})
	}
	for range endpoints {
		select {
		case winner = <-results:
		case <-ctx.Done():
			return first, false
		}
		if winner != "" {
			return winner, true
		}
	}
	return first, false
}

// answers reports whether a member completes a linearizable read, for which it needs quorum and a working disk.
func (s *Store) answers(ctx context.Context, endpoint string) bool {
	client, err := s.clientOf(endpoint)
	if err == nil {
		_, err = client.Get(ctx, s.root(), clientv3.WithKeysOnly())
	}
	err = s.wrap(err)
	s.loginAgain(client, err)
	return err == nil || errors.Is(err, cnm.Forbidden) // the caller's own request then reports that
}

// clientOf returns the client of one member, and creates it if there is none. Creating it contacts the member only if
// there is a password.
func (s *Store) clientOf(endpoint string) (*clientv3.Client, error) {
	s.mu.Lock()
	client := s.clients[endpoint]
	s.mu.Unlock()
	if client != nil {
		return client, nil
	}
	client, err := s.newClient(endpoint)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if earlier := s.clients[endpoint]; earlier != nil {
		_ = client.Close() // it has made no request
		return earlier, nil
	}
	s.clients[endpoint] = client
	return client, nil
}

// use makes a member the one in use, and reports whether it is the first that has answered. If the member answers, the
// other clients are closed, which moves their watches and requests to it.
func (s *Store) use(endpoint string, answers bool) (first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	left := s.member
	s.member, s.doubted = endpoint, !answers
	if left != "" && left != endpoint {
		s.options.Log.Info("store: using another server", "store", s.name, "server", endpoint, "before", left)
	}
	for other := range s.clients {
		if other != endpoint && (answers || other == left) {
			s.discard(other)
		}
	}
	first, s.answered = answers && !s.answered, answers || s.answered
	return first
}

// discard closes a member's client in the background, since that can wait for a member that hangs. The caller holds mu.
func (s *Store) discard(endpoint string) {
	client := s.clients[endpoint]
	delete(s.clients, endpoint)
	s.background.Go(func() { _ = client.Close() }) // its only error is that the client's own context was cancelled
}

// impatient shortens the time for a request, so that a member that hangs is left early. It does not if there is no other
// member, or if a request has failed lately: all members may be slow, and the retry then needs its full time.
func (s *Store) impatient(ctx context.Context) (context.Context, context.CancelFunc) {
	s.mu.Lock()
	failed := s.failed
	s.mu.Unlock()
	if time.Since(failed) < s.options.Timeout || len(s.endpoints()) == 1 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, s.options.Timeout/suspectPart)
}

// judge notes the result of a request. If the member in use was unavailable, the next request starts a race.
func (s *Store) judge(client *clientv3.Client, err error) {
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.clients[s.member] == client {
			s.served = time.Now()
		}
		return
	}
	if client == nil || !errors.Is(err, cnm.Unavailable) {
		return
	}
	s.mu.Lock()
	s.doubted, s.failed = s.doubted || s.clients[s.member] == client, time.Now()
	s.mu.Unlock()
	s.loginAgain(client, err)
}

// loginAgain discards a client if it uses a password and err is Unavailable. The next request then creates a new
// client. This is needed because a restarted server has forgotten the login, and servers before etcd 3.5 then refuse
// all further logins from the old client.
func (s *Store) loginAgain(client *clientv3.Client, err error) {
	if s.options.Username == "" || client == nil || !errors.Is(err, cnm.Unavailable) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for endpoint, known := range s.clients {
		if known == client {
			s.discard(endpoint)
		}
	}
}

// untilIdle returns the time until the next idle check is due. An answered read counts as a check, so we notice a hanging
// member no later than if we checked at every interval.
func (s *Store) untilIdle() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Until(s.served.Add(s.idleCheck))
}

// checkWhileIdle leaves a member that hangs although no request has noticed it. It runs until the store is closed.
func (s *Store) checkWhileIdle() {
	ctx, leave, err := s.gate.Enter(context.Background(), s.name)
	if err != nil {
		return
	}
	defer leave()
	for wait := s.idleCheck; backoff.Sleep(ctx, wait) == nil; {
		if wait = s.untilIdle(); wait > 0 {
			continue
		}
		wait = s.idleCheck
		if len(s.endpoints()) == 1 {
			continue
		}
		s.mu.Lock()
		member := s.member
		s.mu.Unlock()
		attempt, cancel := context.WithTimeout(ctx, s.options.AttemptTimeout())
		hangs := member != "" && !s.answers(attempt, member)
		cancel()
		if hangs {
			s.mu.Lock()
			s.doubted = true
			s.mu.Unlock()
			attempt, cancel = context.WithTimeout(ctx, s.options.AttemptTimeout())
			_, _ = s.connect(attempt) // the watches report an outage
			cancel()
		}
	}
}
