package engine

import (
	"github.com/docker/libnetwork/internal/cnm"
)

// Egress policies, which are a Policy with Egress.
type (
	// Egress says where the containers that a policy selects may connect to.
	Egress = cnm.Egress
	// Destination is one of these places.
	Destination = cnm.Destination
)

// NewEgressPolicy returns an egress policy as it is typed, for CreatePolicy. Selector has the labels of the containers that it restricts,
// such as "app=build"; empty selects the whole network. Each of allow is a DNS name, "*.example.org", an address, a subnet, labels,
// "service:NAME" or "all", with optional ports as in "example.org:443" or "192.0.2.1:53/udp". "network:backend,app=db" selects
// in another network, and "lookup:NAME" allows only DNS queries. Set Egress.Audit to drop nothing, and Egress.KeepOpen for clients that
// cache addresses for long.
func NewEgressPolicy(name, selector string, allow ...string) (p Policy, err error) {
	if p, err = NewPolicy(name, selector, nil); err != nil {
		return p, err
	}
	p.Egress, err = cnm.ParseEgress(allow, false)
	return p, err
}
