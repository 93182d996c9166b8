package libnetwork

import (
	"cmp"
	"context"
	"maps"
	"net"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/types"
)

// sandbox is the one implementation of Sandbox.
type sandbox struct {
	c *controller
	// last is the most recently seen record, so that the handle still works after the sandbox is deleted.
	last atomic.Pointer[cnm.Sandbox]
	// draft is true while the sandbox exists only in memory, because OptionRecordWithJoin has deferred storing it until
	// an endpoint joins it.
	draft atomic.Bool
}

func (sb *sandbox) record() *cnm.Sandbox {
	return cmp.Or(sb.c.View().Sandbox(sb.last.Load().ID), sb.last.Load())
}

func (sb *sandbox) ID() string { return sb.last.Load().ID }

func (sb *sandbox) ContainerID() string { return sb.last.Load().ContainerID }

func (sb *sandbox) Key() string { return sb.c.Inside().Key(sb.last.Load()) }

func (sb *sandbox) Labels() map[string]interface{} { return maps.Clone(sb.record().Labels) }

func (sb *sandbox) Endpoints() []Endpoint {
	var out []Endpoint
	v := sb.c.View()
	for _, rec := range sb.c.Inside().Members(sb.ID()) {
		if n := v.Network(rec.NetworkID); n != nil {
			out = append(out, sb.c.network(n).endpoint(rec))
		}
	}
	return out
}

func (sb *sandbox) Statistics() (map[string]*types.InterfaceStatistics, error) {
	counters, err := sb.c.Inside().InterfaceStatistics(context.Background(), sb.ID())
	if err != nil {
		return nil, published(err)
	}
	out := make(map[string]*types.InterfaceStatistics, len(counters))
	for name, s := range counters {
		out[name] = &types.InterfaceStatistics{
			RxBytes: s.RxBytes, RxPackets: s.RxPackets, RxErrors: s.RxErrors, RxDropped: s.RxDropped,
			TxBytes: s.TxBytes, TxPackets: s.TxPackets, TxErrors: s.TxErrors, TxDropped: s.TxDropped,
		}
	}
	return out, nil
}

func (sb *sandbox) ResolverStatistics() resolver.Statistics {
	return sb.c.Inside().ResolverStatistics(sb.ID())
}

func (sb *sandbox) ResolveService(name string) ([]*net.SRV, []net.IP) {
	view := sb.c.Inside().Sees(sb.ID())
	var services []*net.SRV
	var addresses []net.IP
	for _, target := range view.LookupService(name) {
		services = append(services, &net.SRV{Target: target.Name, Port: target.Port})
		known, _ := view.Lookup(target.Name)
		for _, address := range known {
			addresses = append(addresses, address.AsSlice())
		}
	}
	return services, addresses
}

func (sb *sandbox) EnableService() error { return sb.eachMember(sb.c.EnableMember) }

func (sb *sandbox) DisableService() error { return sb.eachMember(sb.c.DisableMember) }

func (sb *sandbox) eachMember(do func(context.Context, *cnm.Endpoint) error) error {
	for _, ep := range sb.c.Inside().Members(sb.ID()) {
		if err := do(context.Background(), ep); err != nil {
			return err
		}
	}
	return nil
}

func (sb *sandbox) Refresh(options ...SandboxOption) error {
	spec, err := newSandboxSpec(sb.ContainerID(), options)
	if err != nil {
		return operationError("refresh "+quote("sandbox of container", sb.ContainerID()), err)
	}
	return published(sb.c.UpdateSandbox(context.Background(), sb.last.Load(), spec.record))
}

func (sb *sandbox) Rename(name string) error {
	return published(sb.c.Rename(context.Background(), sb.last.Load(), name))
}

func (sb *sandbox) SetKey(key string) error { return sb.SetKeyContext(context.Background(), key) }

func (sb *sandbox) SetKeyContext(ctx context.Context, key string) error {
	return published(sb.c.SetNamespace(ctx, sb.last.Load(), key))
}

func (sb *sandbox) Delete() error { return sb.DeleteContext(context.Background()) }

func (sb *sandbox) DeleteContext(ctx context.Context) error {
	if sb.draft.Load() {
		return nil
	}
	return published(sb.c.DeleteSandbox(ctx, sb.last.Load()))
}
