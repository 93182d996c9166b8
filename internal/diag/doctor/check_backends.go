package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// checkBackends reports the services that have only their last resort, on any host. A test connection cannot show that,
// because the kernel of a server that hangs still accepts it.
func (*examination) checkBackends(_ context.Context, e engine.Inside) (out []complaint) {
	v := e.View()
	for _, n := range v.Networks() {
		d := cnm.DirectoryOf(v, n.ID)
		byName := func(a, b *cnm.Named) int { return strings.Compare(a.Names[0], b.Names[0]) }

		for _, service := range slices.SortedFunc(d.Services(), byName) {
			const preferLocal = false
			chosen, rank := cnm.Best(d.Backends(*service), func(b cnm.Backend) cnm.Rank { return cnm.RankOf(b, preferLocal) })
			if rank != cnm.RankSlow { // the check "peers" reports the hosts of RankHostDown
				continue
			}

			name := service.Names[0] + "." + n.Name
			out = append(out, warn("see whether the servers hang or wait for another service; list them: "+shellcmd.Line("dnet service inspect", name),
				"service %q has no ready backend; as a last resort, connections go to backends whose health checks time out, such as %q",
				name, chosen[0].Names[0]))
		}
	}
	return out
}
