package dns

import (
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/dns/resolver"
)

const (
	// dockerTTL is the TTL that Docker's DNS server gives its own names, however soon they change.
	dockerTTL = 10 * time.Minute
	// doubtfulLife is how long an answer is cached that may be about a name of Docker's which it does not report, such as
	// one on another node of a swarm. It is the TTL of our own names.
	doubtfulLife = time.Second
)

// dockerCache caches what Docker's DNS server answers for outside names, but not for its own. It implements
// [resolver.CachePolicy] for one container.
type dockerCache struct {
	box       *sandboxDNS
	namespace string
}

// Epoch changes with each report, since any name may have become a container's, or ceased to be one. A report comes
// just after the change, so names without a dot, which nearly always are containers', are never cached.
func (c dockerCache) Epoch(name string) uint64 {
	report := c.box.f.docker.Load()
	if !report.covers(c.namespace) || !strings.Contains(name, ".") || resolver.Delegates(c.box.look(), name) {
		return 0
	}
	return report.number
}

// Life shortens the life of the answers that may be about Docker's names.
func (dockerCache) Life(life time.Duration, negative bool) time.Duration {
	if negative || life == dockerTTL {
		return min(life, doubtfulLife)
	}
	return life
}
