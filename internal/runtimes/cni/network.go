package cni

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// network returns the id of the network, made if it is missing: then it is fresh. Nothing is attached
// to such a network yet; until release is called, no other call of the plugin deletes it.
func (b *backend) network(ctx context.Context) (id string, fresh bool, release func(), _ error) {
	want := &b.conf.network
	if is, err := b.find(ctx, want.Name); err != nil || is != nil && want.differs(*is) == "" {
		if err != nil {
			return "", false, nil, err
		}
		return is.ID, false, func() {}, nil
	} else if is == nil && want.Driver == driverOverlay {
		return "", false, nil, cnm.E("", cnm.NotFound, fmt.Errorf(
			"network %q: not found on this host; create it on any host of the cluster: %s", want.Name, shellcmd.Line("dnet network create --driver overlay", want.Name)))
	}
	if want.existing {
		return "", false, nil, errNotThere(want.Name)
	}
	release, err := b.lockDaemon(ctx)
	if err != nil {
		return "", false, nil, err
	}
	err = b.withoutDaemon(ctx, func(own *backend) error {
		taken := cnm.E("", cnm.Exists, fmt.Errorf("network %q: its subnet is used by a network created without the daemon; choose another", want.Name))
		if found, err := makeRoom(ctx, own, want, taken); found {
			return err
		}
		return nil
	})
	if err == nil {
		id, fresh, err = b.makeNetwork(ctx, want)
	}
	if err != nil {
		release()
	}
	return id, fresh, release, err
}

// find returns the network of a name or id, or nil.
func (b *backend) find(ctx context.Context, name string) (*httpapi.Network, error) {
	n, err := b.getNetwork(ctx, name)
	if err != nil || n.Name != name && n.ID != name { // the beginning of an id finds one, too
		return nil, ignoreGone(err)
	}
	return &n, nil
}

// makeNetwork makes the network unless it is there meanwhile. Networks that were made for an
// earlier configuration give way if nothing is attached to them.
func (b *backend) makeNetwork(ctx context.Context, want *network) (id string, fresh bool, _ error) {
	for patience := b.patience(longestCreation); ; {
		is, err := b.find(ctx, want.Name)
		if is != nil {
			differs := want.differs(*is)
			if differs == "" {
				return is.ID, false, nil
			}
			err = replace(ctx, b, *is, differs)
		}
		if err == nil {
			err = b.repairOthers(ctx)
		}
		if ignoreGone(err) != nil {
			return "", false, err
		}
		if id, err = b.createNetwork(ctx, want.create()); err == nil {
			return id, true, nil
		}
		found, err := makeRoom(ctx, b, want, err)
		if err != nil && (found || !errors.Is(err, cnm.Exists) || !patience.wait(ctx)) {
			return "", false, err
		}
	}
}

// repairOthers makes sure, in the own engine, of the networks there are before there is a new one:
// should the packet filter have lost them, it would look whole again with the new one.
func (b *backend) repairOthers(ctx context.Context) error {
	if b.own == nil || b.repaired {
		return nil
	}
	there, err := b.listNetworks(ctx)
	if len(there) > 0 {
		b.repairOwn(ctx, "before creating a network")
	}
	return err
}

// labels have the whole configuration of the network. Podman knows its own, and so that has no part in
// what gives way to another configuration.
func (n *network) labels() map[string]string {
	if n.podman != "" {
		return map[string]string{labelPodman: n.podman}
	}
	return map[string]string{labelNetwork: n.text()}
}

// text is the same for equal networks: maps are sorted by key.
func (n *network) text() string {
	text, err := json.Marshal(n)
	if err != nil {
		return fmt.Sprintf("%+v", *n) // cannot be: it has text and numbers only
	}
	return string(text)
}

func (n *network) create() httpapi.NetworkCreate {
	out := httpapi.NetworkCreate{
		Name: n.Name, NetworkType: n.Driver, DriverOpts: n.Options, Labels: n.labels(),
		EnableIPv4: &n.IPv4, EnableIPv6: n.IPv6, Internal: n.Internal,
	}
	for _, s := range n.Subnets {
		pool := httpapi.IPAMConfig{PreferredPool: s.Subnet, SubPool: s.Range, Gateway: s.Gateway, AuxAddresses: s.Aux}
		if strings.Contains(s.Subnet, ":") {
			out.IPv6Conf = append(out.IPv6Conf, pool)
		} else {
			out.IPv4Conf = append(out.IPv4Conf, pool)
		}
	}
	return out
}

// differs names a key of which a network that is there says otherwise, or is empty. A network
// that the plugin has made must be the same in all; of others just the keys count that were
// given.
func (n *network) differs(is httpapi.Network) string {
	if n.podman != "" || is.Labels[labelNetwork] == n.text() {
		return ""
	}
	if before := made(is); before != nil {
		now := *n
		if len(n.Subnets) == 0 && n.anySubnet {
			now.Subnets, now.IPv4, now.IPv6 = before.Subnets, before.IPv4, before.IPv6
		}
		return before.changed(&now)
	}
	return n.disagrees(is)
}

// disagrees names a key that was given, and that a network of another program's making has otherwise.
func (n *network) disagrees(is httpapi.Network) string {
	subnets := slices.ContainsFunc(n.Subnets, func(s subnet) bool {
		p, err := netip.ParsePrefix(s.Subnet)
		return err != nil || !slices.ContainsFunc(is.Subnets, func(s httpapi.Subnet) bool { return s.Pool == p })
	})
	options := false
	for name, value := range n.Options {
		options = options || is.DriverOpts[name] != value
	}
	for _, key := range []struct {
		name    string
		differs bool
	}{
		{"driver", is.Type != n.Driver}, {"subnets", subnets}, {"options", options},
		{"internal", is.Internal != n.Internal}, {"ipv4", is.EnableIPv4 != n.IPv4}, {"ipv6", is.EnableIPv6 != n.IPv6},
	} {
		if key.differs && n.given[key.name] {
			return "key \"" + key.name + "\""
		}
	}
	return ""
}

// changed names a key that another configuration has otherwise, with both values.
func (n *network) changed(now *network) string {
	type members map[string]json.RawMessage
	var before, after members
	if err := errors.Join(json.Unmarshal([]byte(n.text()), &before), json.Unmarshal([]byte(now.text()), &after)); err != nil {
		return err.Error() // cannot be: both were just written
	}
	for _, key := range []string{"driver", "subnets", "ipv4", "ipv6", "internal", "options"} {
		if was, is := string(before[key]), string(after[key]); was != is {
			return fmt.Sprintf("key %q: was %s, now %s", key, cmp.Or(was, "unset"), cmp.Or(is, "unset"))
		}
	}
	return ""
}
