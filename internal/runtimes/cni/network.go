package cni

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// network returns the configured network's ID, and creates the network if it is missing. The fresh result is true if the
// network was created. The caller must call the returned release function. Until then, the new network is protected from
// other plugin calls, which may delete networks that have no endpoints.
func (b *backend) network(ctx context.Context) (id string, fresh bool, release func(), _ error) {
	want := &b.conf.network
	current, err := b.find(ctx, want.Name)
	if err != nil {
		return "", false, nil, err
	}
	if current != nil && want.differingKey(*current) == "" {
		return current.ID, false, func() {}, nil
	}

	// A starting container must not bring back, without its policies, a network that was deleted from the cluster.
	if current == nil && want.Driver == driverOverlay {
		return "", false, nil, cnm.E("", cnm.NotFound, fmt.Errorf(
			"network %q: not found on this host; create it on any host of the cluster: %s", want.Name, shellcmd.Line("dnet network create --driver overlay", want.Name)))
	}
	if want.existing { // the configuration only refers to a network, and must not create it
		return "", false, nil, errNotThere(want.Name)
	}

	release, err = b.lockDaemon(ctx)
	if err != nil {
		return "", false, nil, err
	}

	// The daemon does not know the networks that the plugin created before the daemon was configured. Delete those that
	// conflict, or fail if they must stay.
	err = b.withoutDaemon(ctx, func(inProcess *backend) error {
		taken := cnm.E("", cnm.Exists, fmt.Errorf("network %q: its subnet is used by a network created without the daemon; choose another", want.Name))
		if found, err := makeRoom(ctx, inProcess, want, taken); found {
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

// find returns the network whose full name or ID equals the name parameter, or nil if there is none.
func (b *backend) find(ctx context.Context, name string) (*httpapi.Network, error) {
	n, err := b.getNetwork(ctx, name)
	if err != nil || (n.Name != name && n.ID != name) { // the API also matches an ID prefix
		return nil, ignoreGone(err)
	}
	return &n, nil
}

// makeNetwork creates the given network, unless another process has already created a matching one. If a network from an
// earlier configuration conflicts with the new one and has nothing attached, makeNetwork deletes the old network.
func (b *backend) makeNetwork(ctx context.Context, want *network) (id string, fresh bool, _ error) {
	for patience := b.patience(maxCreation); ; {
		existing, err := b.find(ctx, want.Name)
		if existing != nil {
			differs := want.differingKey(*existing)
			if differs == "" {
				return existing.ID, false, nil
			}
			err = deleteOutdated(ctx, b, *existing, differs)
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

		foundConflict, err := makeRoom(ctx, b, want, err)
		if err == nil {
			continue // makeRoom has deleted a conflicting network
		}

		// An Exists error without a visible conflict may mean that another process is still creating the network.
		mayBeInProgress := !foundConflict && errors.Is(err, cnm.Exists)
		if !mayBeInProgress || !patience.wait(ctx) {
			return "", false, err
		}
	}
}

// repairOthers repairs the in-process engine's existing networks before a new one is created. If the firewall was
// flushed, installing the new network's rules first would hide that the others' rules are missing.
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

// labels returns the labels for a new network. For a CNI network, one label holds the whole configuration. For a podman
// network, the label holds only podman's name for the network, since podman stores the configuration. The plugin may
// delete a conflicting network only if that network has the configuration label.
func (n *network) labels() map[string]string {
	if n.podman != "" {
		return map[string]string{labelPodman: n.podman}
	}
	return map[string]string{labelNetwork: n.text()}
}

// text returns the network as canonical JSON, which is the same for equal networks.
func (n *network) text() string {
	text, err := json.Marshal(n)
	if err != nil {
		return fmt.Sprintf("%+v", *n) // unreachable: the struct has only strings and numbers
	}
	return string(text)
}

func (n *network) create() httpapi.NetworkCreate {
	out := httpapi.NetworkCreate{
		Name: n.Name, NetworkType: n.Driver, DriverOpts: n.Options, Labels: n.labels(),
		EnableIPv4: &n.IPv4, EnableIPv6: n.IPv6, Internal: n.Internal,
	}
	for _, s := range n.Subnets {
		pool := httpapi.IPAMConfig{PreferredPool: s.Subnet, SubPool: s.Range, Gateway: cmp.Or(s.Gateway, s.Implied), AuxAddresses: s.Aux}
		if strings.Contains(s.Subnet, ":") {
			out.IPv6Conf = append(out.IPv6Conf, pool)
		} else {
			out.IPv4Conf = append(out.IPv4Conf, pool)
		}
	}
	return out
}

// differingKey compares n with an existing network. It returns a description of one configuration key in which they
// differ, or "" if they match. If the plugin created the existing network, all keys are compared. Otherwise only the
// keys that were set explicitly are compared.
func (n *network) differingKey(existing httpapi.Network) string {
	// "podman network create" has already checked a podman network. An equal label means an identical configuration.
	if n.podman != "" || existing.Labels[labelNetwork] == n.text() {
		return ""
	}
	if original := createdConfig(existing); original != nil {
		// Ignore subnets that the runtime passes only with each ADD, and options that differ only in spelling.
		requested := *n
		if len(n.Subnets) == 0 && n.anySubnet {
			requested.Subnets, requested.IPv4, requested.IPv6 = original.Subnets, original.IPv4, original.IPv6
		}
		if original.hasOptions(n.Options) {
			requested.Options = original.Options
		}
		return original.changed(&requested)
	}
	return n.conflictingKey(existing)
}

// changed compares n with a newer configuration. It returns a description of the first key that differs, with the old
// and new value, or "" if no key differs.
func (n *network) changed(now *network) string {
	type members map[string]json.RawMessage
	var before, after members
	if err := errors.Join(json.Unmarshal([]byte(n.text()), &before), json.Unmarshal([]byte(now.text()), &after)); err != nil {
		return err.Error() // unreachable: both were just marshalled
	}
	for _, key := range []string{"driver", "subnets", "ipv4", "ipv6", "internal", "options"} {
		if was, is := string(before[key]), string(after[key]); was != is {
			return fmt.Sprintf("key %q: was %s, now %s", key, cmp.Or(was, "unset"), cmp.Or(is, "unset"))
		}
	}
	return ""
}
