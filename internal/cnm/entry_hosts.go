package cnm

import "slices"

// These limit [Reservation.Hosts], since all hosts store it.
const maxEntryHosts, maxHostID = 1024, 128

// EntryHosts selects the hosts that publish a service's ports. The zero value selects all.
type EntryHosts struct {
	// Names is [ServiceOptions.IngressHosts]. IDs has the hosts of the reservations, and is empty if there are Names.
	Names, IDs []string
}

// EntryHostsOf returns the hosts that the user has named for a service, or else those of the projects that have reserved it.
// A reservation without hosts stands for all.
func EntryHostsOf(ingressHosts []string, reservations []Reservation) EntryHosts {
	if len(ingressHosts) > 0 {
		return EntryHosts{Names: ingressHosts}
	}

	var ids []string
	for _, r := range reservations {
		if len(r.Hosts) == 0 {
			return EntryHosts{}
		}
		ids = append(ids, r.Hosts...)
	}

	return EntryHosts{IDs: ids}
}

// Includes reports whether the host with an ID and a name is selected.
func (e EntryHosts) Includes(id, name string) bool {
	return len(e.Names)+len(e.IDs) == 0 || slices.Contains(e.Names, name) || slices.Contains(e.IDs, id)
}

func checkEntryHosts(ids []string) error {
	if len(ids) > maxEntryHosts {
		return invalid("hosts: there are %d, and the limit is %d", len(ids), maxEntryHosts)
	}
	if slices.ContainsFunc(ids, func(id string) bool { return id == "" || len(id) > maxHostID }) {
		return invalid("hosts: want the IDs of hosts")
	}

	return nil
}
