package deploy

import (
	"cmp"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/httpapi"
)

// usualRequestTime is how long a fake backend needs for the requests that it has when it is withdrawn.
const usualRequestTime = 400 * time.Millisecond

// fakeClients says how the backends of a fake site are used.
type fakeClients struct {
	// requestTime replaces usualRequestTime.
	requestTime time.Duration
	// listTime is how long the daemon needs to list the services.
	listTime time.Duration
	// With one of these, a backend gets requests for MaxDrainTime that the daemon does not count.
	dockerAPI, endpointMode string
	exposedPorts            map[string]struct{}
}

func (s *fakeSite) countConnections(c *fakeContainer) int {
	if time.Since(c.marked) < cmp.Or(s.clients.requestTime, usualRequestTime) {
		return 1
	}

	return 0
}

// mayBeInUse reports whether stopping a withdrawn backend would lose a request that the pause should protect.
func (s *fakeSite) mayBeInUse(c *fakeContainer) bool {
	hasUnseenClients := s.clients.dockerAPI != "" || s.clients.endpointMode == httpapi.ModeDNSRR ||
		len(s.clients.exposedPorts) > 0 || len(s.unconfirmed) > 0

	return time.Since(c.marked) < fleet.MaxDrainTime && (hasUnseenClients || s.countConnections(c) > 0)
}

func TestPauseLastsWhileABackendIsInUse(t *testing.T) {
	tests := []struct {
		name    string
		clients fakeClients
		pause   time.Duration
	}{
		{"no connection", fakeClients{requestTime: time.Nanosecond}, fleet.IdleTime},
		{"a short request", fakeClients{requestTime: 100 * time.Millisecond}, fleet.ResendTime},
		{"a slow request", fakeClients{requestTime: 2 * time.Second}, 2*time.Second + fleet.IdleTime - fleet.CountInterval},
		{"a slow daemon", fakeClients{requestTime: 2 * time.Second, listTime: time.Second}, 2*time.Second + fleet.IdleTime - fleet.CountInterval},
		{"an endless request", fakeClients{requestTime: time.Hour}, fleet.MaxDrainTime},
		{"dockerapi", fakeClients{dockerAPI: "/run/dnet/docker/docker.sock"}, fleet.MaxDrainTime},
		{"dnsrr", fakeClients{endpointMode: httpapi.ModeDNSRR}, fleet.MaxDrainTime},
		{"UDP", fakeClients{exposedPorts: map[string]struct{}{"53/udp": {}}}, fleet.MaxDrainTime},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			withSite(t, func(s *fakeSite) {
				s.place("services: {web: {image: app}}", replicas)
				s.releaseImages("1")

				s.clients = test.clients
				began := time.Now()
				s.succeeds("stop web")
				s.took(began, test.pause, test.pause+fleet.IdleTime)
			})
		})
	}
}
