package cnm

// Ability is something that a host of a cluster can do from a certain release on. Each host announces a format number,
// which says what it can do; ask with cluster.Host.Can, or with [HostsWithout]. An Ability's value is never stored.
type Ability int

// Abilities. Each has a row in [Ability.Format].
const (
	// CanProbe is answering liveness probes.
	CanProbe Ability = iota
	// CanAcknowledge is acknowledging address releases and policy changes.
	CanAcknowledge
	// CanYield is giving up a name or a service that another host has taken over.
	CanYield
	// CanAlignMTU is using the same MTU as all other hosts.
	CanAlignMTU
	// CanEgress is enforcing egress policies.
	CanEgress
	// CanRoles is having the worker role, and enforcing it.
	CanRoles
	// CanReceipts is reading receipts, and letting workers write them. A host announces it in a field of its own.
	CanReceipts

	// CanEgressOptions is enforcing Egress.KeepOpen, Destination.Lookup and Destination.Network.
	CanEgressOptions
	// CanServiceRanges is publishing a service's port ranges (PortBinding.PortEnd).
	CanServiceRanges
	// CanFloat is holding floating addresses.
	CanFloat

	// CanRoute is holding routed floating addresses.
	CanRoute
	// CanPreferLocal is applying ServiceOptions.PreferLocal.
	CanPreferLocal
	// CanManyPolicies is enforcing more than FewPolicies ingress or egress policies on a container.
	CanManyPolicies
	// CanOneInterface is applying OptOneInterface.
	CanOneInterface
	// CanWait is telling another host when it has applied what the cluster store holds.
	CanWait

	// CanAdoptServices is taking its declared services from the cluster store, instead of deleting those that it lacks.
	CanAdoptServices
	// CanPortAffinity is applying ServiceOptions.Affinity at published ports.
	CanPortAffinity
	// CanProxyIPv6 is publishing a service at [::], and reporting RemoteEndpoint.OtherPolicies.
	CanProxyIPv6
	// CanWideGateway is taking packets from the outside that exceed the overlay's MTU, with OptOneInterface.
	CanWideGateway

	abilities // their number
)

// The format that the hosts of each release announce.
const (
	format030 = 4
	format040 = 5
	format050 = 6
	format060 = 7

	// OwnFormat is the format that hosts of this release announce.
	OwnFormat = format060
)

// Format returns the lowest format of a host that has the ability.
func (a Ability) Format() int {
	return [abilities]int{
		CanProbe:       format030,
		CanAcknowledge: format030,
		CanYield:       format030,
		CanAlignMTU:    format030,
		CanEgress:      format030,
		CanRoles:       format030,
		CanReceipts:    format030,

		CanEgressOptions: format040,
		CanServiceRanges: format040,
		CanFloat:         format040,

		CanRoute:        format050,
		CanPreferLocal:  format050,
		CanManyPolicies: format050,
		CanOneInterface: format050,
		CanWait:         format050,

		CanAdoptServices: format060,
		CanPortAffinity:  format060,
		CanProxyIPv6:     format060,
		CanWideGateway:   format060,
	}[a]
}

// Release returns the first release whose hosts have the ability.
func (a Ability) Release() string { return releaseOf(a.Format()) }

func releaseOf(format int) string {
	return map[int]string{format030: "0.3.0", format040: "0.4.0", format050: "0.5.0", format060: "0.6.0"}[format]
}

// For returns the Requirement of an option that every host needs the ability for. Messages name it by the given text.
func (a Ability) For(option string) Requirement {
	return Requirement{Format: a.Format(), Option: option}
}

// HostsWithout returns the sorted names of the other hosts whose format lacks an ability.
func HostsWithout(v *View, a Ability) []string { return v.HostsBelow(a.Format()) }
