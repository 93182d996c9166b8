package cnm

import (
	"net/netip"
	"slices"
	"strings"
)

const (
	// MaxNamesOfService limits the names of one KeptName, and maxKeptNames the entries of one network, since all hosts store them.
	MaxNamesOfService = 64
	maxKeptNames      = 2000
)

// KeptName keeps the names of a Compose service in a cluster network, and their addresses, whether or not a container runs.
// Clients such as nginx resolve a name only once, and a name that is unknown would be tried with the host's search domain.
type KeptName struct {
	Project string `json:"project"`
	// Names begins with the service's name, in lower case. They resolve to Addresses while no container has them.
	Names []string `json:"names"`
	// Holder is the [HolderOf] the service's containers. The next one gets Addresses, on whichever host it starts.
	Holder string `json:"holder"`
	// Service is the load-balanced service that gets Addresses as its VIPs instead, or empty.
	Service string `json:"service,omitempty"`
	// Addresses has at most one address of each family. It is empty if the network had none left.
	Addresses []netip.Addr `json:"addresses,omitempty"`
}

// KeptNames holds the entries of one network. Its methods do not modify it.
type KeptNames []KeptName

// Heir returns the [HolderOf] the endpoint that gets the entry's addresses.
func (k KeptName) Heir() string {
	if k.Service != "" {
		return HolderOf(&Endpoint{Name: k.Service, Implied: true}, nil)
	}
	return k.Holder
}

// IsFor reports whether the entry is that of a project's service.
func (k KeptName) IsFor(project, service string) bool {
	return k.Project == project && len(k.Names) > 0 && k.Names[0] == service
}

// Equal reports whether all fields are equal.
func (k KeptName) Equal(o KeptName) bool {
	return k.Project == o.Project && k.Holder == o.Holder && k.Service == o.Service &&
		slices.Equal(k.Names, o.Names) && slices.Equal(k.Addresses, o.Addresses)
}

// IsTaken reports whether another service or one of its containers has one of the entry's addresses, as it can with a fixed
// address or in a full subnet.
func (k KeptName) IsTaken(d Directory, claims NameClaims) bool {
	isOwnName := func(name string) bool { return strings.EqualFold(name, claims.NameFor(k.Project, k.Names[0])) }
	isOther := func(one *Named) bool {
		if one.Service {
			return one.Names[0] != k.Service
		}
		return !one.Starting && !slices.ContainsFunc(one.AllNames(), isOwnName)
	}

	return slices.ContainsFunc(k.Addresses, func(address netip.Addr) bool {
		return slices.ContainsFunc(slices.Collect(d.At(address)), isOther)
	})
}

// Equal reports whether two lists are equal.
func (all KeptNames) Equal(o KeptNames) bool { return slices.EqualFunc(all, o, KeptName.Equal) }

// Of returns the entry of a project's service, or the zero value.
func (all KeptNames) Of(project, service string) KeptName {
	if i := slices.IndexFunc(all, func(k KeptName) bool { return k.IsFor(project, service) }); i >= 0 {
		return all[i]
	}
	return KeptName{}
}

// Has reports whether an entry has the address.
func (all KeptNames) Has(address netip.Addr) bool {
	return slices.ContainsFunc(all, func(k KeptName) bool { return slices.Contains(k.Addresses, address) })
}

// Without returns a copy that lacks the entry of a project's service.
func (all KeptNames) Without(project, service string) KeptNames {
	return slices.DeleteFunc(slices.Clone(all), func(k KeptName) bool { return k.IsFor(project, service) })
}

// With returns a copy that has an entry, in the place of an earlier one for the same service.
func (all KeptNames) With(entry KeptName) (KeptNames, error) {
	out := slices.Clone(all)
	if i := slices.IndexFunc(out, func(k KeptName) bool { return k.IsFor(entry.Project, entry.Names[0]) }); i >= 0 {
		out[i] = entry
		return out, nil
	}

	if len(all) >= maxKeptNames {
		return all, invalid("name %q: the network keeps the names of %d services, which is the limit", entry.Names[0], len(all))
	}
	return append(out, entry), nil
}

// CheckKeptName validates an entry for a network.
func CheckKeptName(n *Network, k KeptName) error {
	if len(k.Names) == 0 || len(k.Names) > MaxNamesOfService {
		return invalid("names: there are %d; want 1 to %d", len(k.Names), MaxNamesOfService)
	}
	for _, name := range append([]string{k.Holder}, k.Names...) {
		if err := CheckHostName(name); err != nil {
			return err
		}
	}

	for i, address := range k.Addresses {
		if PoolOf(n, address).ID == "" || i > 1 || (i == 1 && address.Is4() == k.Addresses[0].Is4()) {
			return invalid("address %q: want at most one address of each family, in a subnet of the network", address)
		}
	}
	return CheckNewName("project", k.Project)
}
