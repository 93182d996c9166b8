package engine

import (
	"github.com/docker/libnetwork/internal/cnm"
)

// Types for egress policies. An egress policy is a Policy whose Egress field is set.
type (
	// Egress lists the destinations that the containers selected by a policy may connect to.
	Egress = cnm.Egress
	// Destination is one target that an egress policy allows.
	Destination = cnm.Destination
)

// NewEgressPolicy builds an egress policy from its text form, for CreatePolicy. selector holds the labels of the
// containers that it restricts, such as "app=build"; empty selects the whole network. Each element of allow is a DNS
// name, "*.example.org", an address, a subnet, labels, "service:NAME" or "all", with optional ports as in
// "example.org:443" or "192.0.2.1:53/udp". "network:backend,app=db" selects in another network, and "lookup:NAME"
// allows only DNS queries. Set Egress.Audit to drop nothing, and Egress.KeepOpen for clients that cache addresses for
// long.
func NewEgressPolicy(name, selector string, allow ...string) (p Policy, err error) {
	if p, err = NewPolicy(name, selector, nil); err != nil {
		return p, err
	}
	p.Egress, err = cnm.ParseEgress(allow, false)
	return p, err
}
