package deploy

import (
	"errors"
	"sync"
	"time"

	"github.com/docker/libnetwork/test/fixture/testhost"
)

// requestPause is the interval at which a client sends requests.
const requestPause = 20 * time.Millisecond

// underLoad runs a script while clients keep opening connections to a port of the given hosts. It fails the test if any
// connection fails, and then logs the connection's history.
func (p project) underLoad(port int, entries []*host, script string, texts ...string) {
	p.t.Helper()

	namespaces := map[string]string{"lan": ""}
	for _, h := range p.fleet {
		if h.Machine != nil {
			namespaces[h.Name] = h.Machine.Namespace()
		}
	}
	capture := testhost.StartCapture(p.t, namespaces)
	defer capture.Stop()

	ended := make(chan struct{})
	var clients sync.WaitGroup
	defer clients.Wait()
	defer close(ended)

	for _, h := range entries {
		clients.Go(func() {
			sent, failures := sendRequests(h, port, capture, ended)
			p.t.Logf("%s: %d of %d requests to %s have failed", script, len(failures), sent, h.Name)
			if len(failures) > 0 || sent == 0 {
				p.t.Errorf("%s loses requests: %v", script, errors.Join(failures[:min(len(failures), 5)]...))
			}
		})
	}

	capture.Notef("$ %s", script)
	out, err := p.stream(script, capture)
	check(p.t, err)
	p.wants(script, out, texts)
}

// sendRequests sends requests to a host's port, one at a time and each on a new connection, until the channel is closed.
func sendRequests(h *host, port int, capture *testhost.Capture, ended <-chan struct{}) (sent int, failures []error) {
	for pace := time.Tick(requestPause); ; sent++ {
		select {
		case <-ended:
			return sent, failures
		case <-pace:
		}

		began := time.Now()
		if _, err := testhost.Get(h.Address(), port); err != nil {
			failures = append(failures, capture.Lost(began, err))
		}
	}
}
