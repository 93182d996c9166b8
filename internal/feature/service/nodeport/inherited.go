package nodeport

import (
	"context"
	"reflect"
	"time"

	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
)

// A daemon that has just started may have no view of the cluster yet, or an older one than the forwarding table that the
// previous daemon left in the kernel. The code in this file leaves that table in place until the new daemon has caught up,
// or has learned of a newer change.

// storeTime is how long to wait for the cluster store. After that, the daemon relies on the cluster state that it has saved on disk.
const storeTime = 15 * time.Second

// inherited describes the state in which the process started.
type inherited struct {
	start time.Time
	// table is the forwarding table that the records and the saved view called for.
	table netstate.Ingress
}

// Load works out which forwarding table the previous daemon process has left in the kernel, and keeps it in
// f.inherited. It plans the table from the stored records, so call it before a repair or a health check changes them.
func (f *Feature) Load() {
	v := f.Core.View()
	if v.Cluster() == nil {
		return
	}

	for _, n := range v.Networks() {
		f.queueReread(n.ID)
	}
	all, _ := f.rereadServices()             // use the services that are known so far
	ports, _ := assignPorts(newContest(all)) // refresh reports the error
	f.inherited = &inherited{start: time.Now(), table: f.plan(v, ports, f.currentTunnels())}
}

// endInheritance gives up the inherited table once the daemon has caught up. Call it before rereadServices: if the
// store answered in between, the services of the older view would replace the table.
func (f *Feature) endInheritance() {
	v := f.Core.View()
	if f.inherited == nil || !viewKnown(v) || (!v.Cluster().Live && time.Since(f.inherited.start) < storeTime) {
		return
	}
	f.inherited = nil
	for _, n := range v.Networks() { // Core.Learn updates the view before it calls Follow
		f.queueReread(n.ID)
	}
}

// keepsInherited reports whether the table of an earlier process must stay in place for now.
func (f *Feature) keepsInherited(ctx context.Context, ports map[portKey]publication) bool {
	if f.inherited == nil {
		return false
	}
	v := f.Core.View()
	known, table := viewKnown(v), f.plan(v, ports, f.currentTunnels())
	mayKeep := reflect.DeepEqual(table, f.inherited.table) && f.kernelHasTable(ctx)
	if mayKeep && (len(table.Ports) == 0 || !known || !f.Core.KernelHas(ctx, core.OnHost(table), true)) {
		return true
	}
	f.inherited = nil
	return false
}
