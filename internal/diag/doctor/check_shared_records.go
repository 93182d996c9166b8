package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// ignoredPerHost limits the findings about ignored records for each host, since a host can write any number of bad
// records.
const ignoredPerHost = 5

// checkSharedRecords reports the records of other hosts that this host ignores because they are unreadable or invalid.
func (x *examination) checkSharedRecords() (out []complaint) {
	counts := make(map[string]int)
	for _, r := range x.cluster.Ignored {
		host := cluster.ShortNode(r.Node)
		fix := "if it lasts, that host is faulty or compromised; remove it with: " + shellcmd.Line("dnet cluster rm --force", host)
		if errors.Is(r.Err, cnm.Unsupported) {
			fix = "if that host runs a later release, upgrade this one; otherwise remove it with: " + shellcmd.Line("dnet cluster rm --force", host)
		}
		if i := slices.IndexFunc(x.cluster.Peers, func(p agent.Peer) bool { return p.ID == r.Node }); i >= 0 {
			host = x.cluster.Peers[i].Name
		}
		subject := "the record"
		if r.NetworkID != "" {
			network := cmp.Or(x.Networks[r.NetworkID], &cnm.Network{Name: r.NetworkID})
			subject = fmt.Sprintf("endpoint %q in network %q", diag.Plain(r.Name), diag.Plain(network.Name))
		}
		switch counts[r.Node]++; {
		case counts[r.Node] <= ignoredPerHost:
			out = append(out, warn(fix, "%s of host %q is ignored: %s", subject, diag.Plain(host), diag.Plain(r.Err.Error())))
		case counts[r.Node] == ignoredPerHost+1:
			out = append(out, warn(fix, "more records of host %q are ignored", diag.Plain(host)))
		}
	}
	return out
}
