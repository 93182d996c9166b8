package dns

import (
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/dns/resolver"
)

const (
	// dockerTTL is the TTL that Docker's DNS server gives to container names, even though they can change at any time.
	dockerTTL = 10 * time.Minute
	// doubtfulLife is how long we cache an answer that might be for a container that Docker does not report to us, such as
	// one on another node of a swarm. It equals the TTL of our own names.
	doubtfulLife = time.Second
)

// dockerCache is the [resolver.CachePolicy] of one Docker container. It caches the answers of Docker's DNS server for
// outside names, but not for Docker's container names.
type dockerCache struct {
	box       *sandboxDNS
	namespace string
}

// Epoch returns a new value after each report from Docker, because any name may have started or stopped being a container's
// name. Reports arrive slightly late, so names without a dot, which are nearly always container names, are never cached.
func (c dockerCache) Epoch(name string) uint64 {
	report := c.box.f.docker.Load()
	if !report.covers(c.namespace) || !strings.Contains(name, ".") || resolver.Delegates(c.box.currentView(), name) {
		return 0
	}
	return report.number
}

// Life shortens the cache lifetime of answers that may be for one of Docker's container names.
func (dockerCache) Life(life time.Duration, negative bool) time.Duration {
	if negative || life == dockerTTL {
		return min(life, doubtfulLife)
	}
	return life
}
