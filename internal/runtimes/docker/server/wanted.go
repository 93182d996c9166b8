package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/plugin/protocol"
	"github.com/docker/libnetwork/internal/runtimes/setting"
	"github.com/docker/libnetwork/internal/util/label"
	"github.com/docker/libnetwork/internal/util/netconfig"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// rivalTime is how long to wait for another host to finish creating a network, after this host failed to create it.
// Docker waits 30 s for a reply.
const rivalTime = 10 * time.Second

// wanted describes the dnet network that a Docker CreateNetwork request refers to, with the settings given in that
// request. If its Driver field is set, the network is created when it does not exist.
type wanted struct {
	engine.Network
	// families is the value of optFamilies, or its default if Docker has turned both families off. Otherwise it is empty.
	families string
}

func parseWanted(r *protocol.CreateNetworkRequest) (wanted, error) {
	want := wanted{Network: engine.Network{EnableIPv4: true}}
	options, err := label.Texts(r.Options)
	if err != nil {
		return want, err
	}
	for key, text := range options {
		if err := want.set(key, text); err != nil {
			return want, err
		}
	}
	for _, data := range slices.Concat(r.IPv4Data, r.IPv6Data) {
		if pool, err := netip.ParsePrefix(data.Pool); data.Pool != "" && (err != nil || pool.Bits() != 0) {
			return want, invalid("subnet %s: the addresses are those of network %q; add --ipam-driver null -o com.docker.network.enable_ipv4=false, and give a subnet only as the option %s=CIDR",
				data.Pool, want.Name, optSubnet)
		}
	}

	hasOnlyIPv6Subnets := len(want.IPAM.IPv6) > 0 && len(want.IPAM.IPv4) == 0
	if !want.EnableIPv4 && !want.EnableIPv6 && !hasOnlyIPv6Subnets {
		want.families = cmp.Or(want.families, "ipv4")
	}
	if want.families != "" {
		want.EnableIPv4, want.EnableIPv6 = strings.Contains(want.families, "ipv4"), strings.Contains(want.families, "ipv6")
	}
	want.EnableIPv6 = want.EnableIPv6 || len(want.IPAM.IPv6) > 0
	return want, nil
}

func (w *wanted) set(key, text string) error {
	switch key {
	case optNetwork:
		w.Name = text
		if text == "" {
			return invalid("option %q: is empty; name a network of dnet network ls", key)
		}
	case optDriver:
		w.Driver = text
		if !pairs(text) {
			return invalid("option %q: value %q: with the option %q, want %s or %s", key, text, optNetwork, driverBridge, driverOverlay)
		}
	case optFamilies:
		w.families = text
		if !slices.Contains([]string{"ipv4", "ipv6", "ipv4,ipv6"}, text) {
			return invalid("option %q: value %q: want ipv4, ipv6 or ipv4,ipv6", key, text)
		}
	case optSubnet:
		for subnet := range strings.SplitSeq(text, ",") {
			pool, err := cnm.ParsePoolConfig(strings.TrimSpace(subnet), "", "", nil)
			switch {
			case err != nil:
				return err
			case !pool.Pool.IsValid():
				return invalid("option %q: value %q: want subnets separated by commas", key, text)
			case pool.Pool.Addr().Is4():
				w.IPAM.IPv4 = append(w.IPAM.IPv4, pool)
			default:
				w.IPAM.IPv6 = append(w.IPAM.IPv6, pool)
			}
		}
	default:
		return w.SetOption(key, text)
	}
	return nil
}

// check returns an error if a network differs from the request. Settings that the request omits are not compared.
func (w *wanted) check(n *engine.Network) error {
	switch {
	case !pairs(n.Driver): // the driver's endpoints are not veth pairs
		return cnm.E("", cnm.Unsupported, fmt.Errorf("network %q: uses driver %q; engines can join only %s and %s networks", w.Name, n.Driver, driverBridge, driverOverlay))
	case w.Internal && !n.Internal:
		return invalid("network %q is not internal; omit --internal, or create it with dnet network create --internal", w.Name)
	}

	request := netconfig.Request(n) // starts out without any conflict
	request.Driver = w.Driver
	request.IPAM = w.IPAM
	request.Options = w.Options
	if conflicts := netconfig.Conflicts(n, request); len(conflicts) > 0 {
		return invalid("network %q already exists with %s; omit the option, or delete the network first: %s",
			w.Name, conflicts[0], shellcmd.Line("dnet network rm", n.Name))
	}
	return nil
}

// ignored describes all the ways in which the existing network differs from a request that check has accepted, or returns
// "". Such a request is not refused, because Compose has already stopped the application when it sends one.
func (w *wanted) ignored(n *engine.Network) string {
	var all []string
	if w.EnableIPv6 && !n.EnableIPv6 {
		all = append(all, w.spell("--ipv6", w.families)+" has no effect, because the network has no IPv6 subnet")
	}
	if !w.EnableIPv4 && n.EnableIPv4 {
		all = append(all, w.spell("--ipv4=false", w.families)+" has no effect, because the network has an IPv4 subnet")
	}
	// Omitted settings matter only if the request names a driver. Without one, it merely refers to the existing network.
	if kept := w.omitted(n); w.Driver != "" && len(kept) > 0 {
		all = append(all, "omitting "+strings.Join(kept, ", ")+" has no effect, because the network already exists with that")
	}
	return strings.Join(all, "; ")
}

// spell returns how the request would select address families: by Docker's flag, or by optFamilies if Docker has no pools.
func (w *wanted) spell(flag, families string) string {
	if w.families == "" {
		return flag
	}
	return "-o " + optFamilies + "=" + families
}

// omitted returns the settings of an existing network that the request lacks, as flags of docker network create.
func (w *wanted) omitted(n *engine.Network) (flags []string) {
	if n.Internal && !w.Internal {
		flags = append(flags, "--internal")
	}
	if n.EnableIPv6 && !w.EnableIPv6 && (n.EnableIPv4 || w.families == "") {
		flags = append(flags, w.spell("--ipv6", "ipv4,ipv6"))
	}
	if !n.EnableIPv4 && w.EnableIPv4 {
		flags = append(flags, w.spell("--ipv4=false", "ipv6"))
	}

	requestedPools := slices.Concat(w.IPAM.IPv4, w.IPAM.IPv6)
	for _, existing := range slices.Concat(n.IPAM.IPv4, n.IPAM.IPv6) {
		explicit := existing.Pool.IsValid() && !existing.Pool.Addr().IsUnspecified()
		if explicit && !slices.ContainsFunc(requestedPools, func(p cnm.PoolConfig) bool { return p.Pool == existing.Pool }) {
			flags = append(flags, "-o "+optSubnet+"="+existing.Pool.String())
		}
	}

	options, defaults := netconfig.SplitOptions(n)
	delete(options, cnm.OptTrustedInterfaces)              // dnet network update sets it
	if value, found := defaults[cnm.OptEncrypted]; found { // without the option, the network would count as plaintext
		options[cnm.OptEncrypted] = value
	}
	for _, option := range setting.Omitted(n.Driver, w.Options, options) {
		flags = append(flags, "-o "+option)
	}
	return flags
}

// findOrCreate returns the requested network. If the network is missing and the request names a driver, findOrCreate
// creates it.
//
// Several hosts may try to create the same network at once, for example from one Compose file. One host succeeds. The
// others get a name or subnet conflict, and wait for the network to appear. A worker host, which may not create
// networks, waits too.
func (s *Server) findOrCreate(ctx context.Context, want wanted) (*engine.Network, error) {
	lookUp := func() *engine.Network {
		v := s.controller.View()
		return cmp.Or(v.NetworkByName(want.Name), v.Network(want.Name))
	}
	if s.controller.Shared != nil {
		s.controller.Shared.Refresh(ctx, store.Networks) // another host may have just created the network
	}

	if n := lookUp(); n != nil {
		return n, nil
	}
	if s.controller.Shared != nil {
		// The cluster may have the network although this host has refused to copy it, for example because a route
		// overlaps its subnet.
		if err := s.controller.Shared.Refusal(want.Name); err != nil {
			return nil, err
		}
	}

	if want.Driver == "" {
		return nil, cnm.E("", cnm.NotFound, fmt.Errorf("network %q: not found; create it with dnet network create, or add the option %s=%s or %s",
			want.Name, optDriver, driverOverlay, driverBridge))
	}

	draft := want.Network
	draft.Options = maps.Clone(draft.Options)
	cnm.EncryptByDefault(&draft)
	n, err := s.controller.CreateNetwork(ctx, draft)
	if !errors.Is(err, cnm.Exists) && !errors.Is(err, cnm.Forbidden) {
		return n, err
	}

	if n := s.awaitNetwork(ctx, want.Name); n != nil {
		return n, nil
	}
	return nil, err
}

// awaitNetwork waits for a network to appear, and returns nil if it does not within rivalTime.
func (s *Server) awaitNetwork(ctx context.Context, name string) *engine.Network {
	ctx, cancel := context.WithTimeout(ctx, rivalTime)
	defer cancel()
	// The event stream replays past events first, so this loop also finds a network that was created before the call.
	for range s.controller.Events(ctx, 0) {
		if n := s.controller.View().NetworkByName(name); n != nil {
			return n
		}
	}
	return s.controller.View().NetworkByName(name)
}
