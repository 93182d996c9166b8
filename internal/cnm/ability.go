package cnm

// Ability is a feature that cluster hosts support from a certain release on. Each host announces a format number, from which
// its abilities follow. To test for one, use cluster.Host.Can or [HostsWithout]. An Ability's value is never stored.
type Ability int

// Abilities. Each has a row in [Ability.Format].
const (
	// CanProbe means that the host answers liveness probes.
	CanProbe Ability = iota
	// CanAcknowledge means that the host acknowledges address releases and policy changes.
	CanAcknowledge
	// CanYield means that the host gives up a name or a service that another host has taken over.
	CanYield
	// CanAlignMTU means that the host uses the same MTU as all other hosts.
	CanAlignMTU
	// CanEgress means that the host enforces egress policies.
	CanEgress
	// CanRoles means that the host can be a worker, and enforces the limits on workers.
	CanRoles
	// CanReceipts means that the host reads receipts, and lets workers write them. A host announces this in a separate
	// field.
	CanReceipts

	// CanEgressOptions means that the host enforces Egress.KeepOpen, Destination.Lookup and Destination.Network.
	CanEgressOptions
	// CanServiceRanges means that the host publishes a service's port ranges (PortBinding.PortEnd).
	CanServiceRanges
	// CanFloat means that the host can hold floating addresses.
	CanFloat

	// CanRoute means that the host can hold routed floating addresses.
	CanRoute
	// CanPreferLocal means that the host applies ServiceOptions.PreferLocal.
	CanPreferLocal
	// CanManyPolicies means that the host enforces more than FewPolicies ingress or egress policies on a container.
	CanManyPolicies
	// CanOneInterface means that the host applies OptOneInterface.
	CanOneInterface
	// CanWait means that the host tells another host, on request, when it has applied all changes in the cluster store.
	CanWait

	// CanAdoptServices means that the host adopts declared services from the cluster store. Older hosts delete a service
	// that they have no record of.
	CanAdoptServices
	// CanPortAffinity means that the host applies ServiceOptions.Affinity at published ports.
	CanPortAffinity
	// CanProxyIPv6 means that the host can publish a service at [::], and reports RemoteEndpoint.OtherPolicies.
	CanProxyIPv6
	// CanWideGateway means that, with OptOneInterface, the host accepts packets from the outside that exceed the overlay's
	// MTU.
	CanWideGateway

	// CanStaticRoutes means that the host applies OptRoutes.
	CanStaticRoutes

	abilities // their number
)

// The format that the hosts of each release announce.
const (
	format030 = 4
	format040 = 5
	format050 = 6
	format060 = 7 // also 0.7.0
	format080 = 8

	// OwnFormat is the format that hosts of this release announce.
	OwnFormat = format080
)

// Format returns the lowest format number that a host must announce to have the ability.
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

		CanStaticRoutes: format080,
	}[a]
}

// Release returns the first release whose hosts have the ability.
func (a Ability) Release() string { return releaseOf(a.Format()) }

// releaseOf returns the version of the release that introduced a record format, or "" for an unknown format.
func releaseOf(format int) string {
	return map[int]string{format030: "0.3.0", format040: "0.4.0", format050: "0.5.0", format060: "0.6.0", format080: "0.8.0"}[format]
}

// For returns the Requirement for an option that works only if every host has the ability. The argument is the option's name
// in error messages.
func (a Ability) For(option string) Requirement {
	return Requirement{Format: a.Format(), Option: option}
}

// HostsWithout returns the sorted names of the other hosts whose format lacks an ability.
func HostsWithout(v *View, a Ability) []string { return v.HostsBelow(a.Format()) }
