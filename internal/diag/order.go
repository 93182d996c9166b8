package diag

import (
	"cmp"
	"slices"

	"github.com/docker/libnetwork/httpapi"
)

// kind selects the findings of one check that have one level.
type kind struct{ check, level string }

// causes lists the findings that can explain others, each before what it can explain: this machine first, then its firewall, other
// hosts, the store, and last the containers.
func causes() []kind {
	const failure, warning = httpapi.LevelError, httpapi.LevelWarning
	return []kind{
		{"disk", failure},
		{"kernel", failure},
		{"stored-data", failure},
		{"cluster-address", failure},
		{"cluster-identity", failure},
		{"firewall", failure},
		{"ip-forwarding", failure},
		{"subnets", failure},
		{"routing-rules", failure},
		{"connections", failure},
		{"neighbours", failure},
		{"cluster-ports", warning},
		{"foreign-chains", warning},
		{"disk", warning}, // an etcd member that exits on a full disk frees some space
		{"stored-data", warning},
		{"peer-faults", warning},
		{"peers", failure},
		{"peers", warning},
		{"cluster-store", failure},
		{"cluster-store", warning},
		{"quorum", failure},
		{"quorum", warning},
		{"records", warning},
		{"other-hosts", failure},
		{"published-services", warning},
		{"listeners", warning},
	}
}

// causesFirst sorts findings: the causes, the other errors, the other warnings, and then the rest. It keeps the order within each.
func causesFirst(findings []httpapi.Finding) []httpapi.Finding {
	known, levels := causes(), []string{httpapi.LevelError, httpapi.LevelWarning}
	rank := func(f httpapi.Finding) int {
		if i := slices.Index(known, kind{f.Check, f.Level}); i >= 0 {
			return i
		}
		if i := slices.Index(levels, f.Level); i >= 0 {
			return len(known) + i
		}
		return len(known) + len(levels)
	}
	slices.SortStableFunc(findings, func(a, b httpapi.Finding) int { return cmp.Compare(rank(a), rank(b)) })
	return findings
}

// readers returns the checks that depend on a source of survey.Take. They do not pass if that source could not be read.
func readers(source string) []string {
	firewall := []string{"foreign-chains", "cluster-ports", "other-firewalls", "published-services"}
	return map[string][]string{
		"kernel":           {"kernel"},
		"abilities":        {"kernel"},
		"namespace":        {"other-controllers", "link-managers", "subnets", "bridge-ports", "mtu", "routing-rules", "service-connections"},
		"sysctls":          {"ip-forwarding", "rp-filter", "bridge-netfilter", "settings", "ephemeral-ports", "neighbours"},
		"firewall":         firewall,
		"iptables-legacy":  firewall,
		"bus":              {"other-firewalls"},
		"connections":      {"connections"},
		"neighbour tables": {"neighbours"},
		"sockets":          {"published-ports", "resolv-conf"},
		"folders":          {"disk", "data-dir"},
	}[source]
}
