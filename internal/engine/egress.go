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

// NewEgressPolicy builds an egress policy from its text form, for CreatePolicy. The selector gives the labels of the
// containers to restrict, such as "app=build". An empty selector restricts the whole network.
//
// Each remaining argument is an allowed destination: a DNS name, a wildcard such as "*.example.org", an address, a
// subnet, labels, "service:NAME" or "all". Ports may follow, as in "example.org:443" or "192.0.2.1:53/udp". The form
// "network:backend,app=db" selects containers in another network, and "lookup:NAME" allows only DNS queries for the
// name.
//
// On the result, set Egress.Audit to report violations without dropping them. Set Egress.KeepOpen if clients cache DNS
// answers for a long time.
func NewEgressPolicy(name, selector string, allow ...string) (p Policy, err error) {
	if p, err = NewPolicy(name, selector, nil); err != nil {
		return p, err
	}
	p.Egress, err = cnm.ParseEgress(allow, false)
	return p, err
}
