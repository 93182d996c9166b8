package kernel

import (
	"context"
	"errors"
	"net/netip"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// Features probes the kernel for each known feature by trying it in a temporary namespace. This may load kernel
// modules.
func Features(ctx context.Context) ([]FeatureStatus, error) {
	list := KnownFeatures()
	err := netns.Scratch(func() error {
		conn, err := rtnl.Dial()
		if err != nil {
			return err
		}
		defer conn.Close() //nolint:errcheck // all that it did goes
		for i := range list {
			if list[i].Present, err = probe(ctx, conn, list[i].Feature); err != nil {
				return cnm.Wrap(string(list[i].Feature), err)
			}
		}
		return nil
	})
	if err != nil {
		return nil, cnm.Wrap("look for features of the kernel", err)
	}
	return list, nil
}

// loopback is the interface index of the loopback link in every namespace.
const loopback = 1

// probe tries one feature in a scratch namespace.
func probe(ctx context.Context, conn *rtnl.Conn, feature Feature) (bool, error) {
	var requests []rtnl.Request
	none := rtnl.Attributes{}
	switch feature {
	case FeatureBridge:
		requests = append(requests, rtnl.NewBridge("p-bridge", none))
	case FeatureVeth:
		requests = append(requests, rtnl.NewPlain("p-veth", none, netstate.Veth))
	case FeatureWireGuard:
		if _, err := findWireGuard(); err == nil {
			return true, nil
		}
		requests = append(requests, rtnl.NewPlain("p-wireguard", none, netstate.WireGuard))
	case FeatureDummy, FeatureIFB:
		requests = append(requests, rtnl.NewPlain("p-"+string(feature), none, netstate.Kind(feature)))
	case FeatureMacvlan, FeatureIPvlan, FeatureVLAN:
		// Try to create the link without a parent. That always fails, but the error shows whether the kernel supports
		// this link kind.
		requests = append(requests, rtnl.NewPlain("p-"+string(feature), none, netstate.Kind(feature)))
	case FeatureVXLAN:
		requests = append(requests, rtnl.NewVXLAN("p-vxlan", none, netstate.Tunnel{ID: 1, Port: 1, Local: netip.AddrFrom4([4]byte{127, 0, 0, 1})}))
	case FeatureIPvlanL3S:
		return probeL3S(ctx, conn)
	case FeatureESP:
		return probeESP(ctx)
	case FeatureTBF:
		requests = append(requests, rtnl.SetLimit(rtnl.Limit{Link: loopback, Rate: 1_000_000, Burst: 100_000}))
	case FeatureIngress:
		requests = append(requests, rtnl.OpenIngress(loopback))
	case FeatureU32:
		requests = append(requests, rtnl.OpenIngress(loopback), rtnl.AddClassifier(loopback), rtnl.RemoveRedirect(loopback))
	case FeatureMirred:
		requests = append(requests, rtnl.OpenIngress(loopback), rtnl.AddRedirect(rtnl.Redirect{Link: loopback, To: loopback}))
	}
	return tried(ctx, conn, requests...)
}

// probeL3S reports whether the kernel supports ipvlan in l3s mode. It creates a veth pair to serve as the parent.
func probeL3S(ctx context.Context, conn *rtnl.Conn) (bool, error) {
	var parent rtnl.Link
	errs, err := conn.ExecuteAll(ctx, rtnl.NewPlain("p-parent", rtnl.Attributes{}, netstate.Veth), rtnl.GetLink("p-parent", &parent))
	if err != nil || errors.Join(errs...) != nil {
		return false, err
	}
	return tried(ctx, conn, rtnl.NewParented("p-l3s", rtnl.Attributes{},
		rtnl.Parented{Kind: netstate.IPvlan, Parent: parent.Index, Mode: netstate.ModeL3S}, -1))
}

// requireESP returns an error if the kernel lacks ESP. Unlike Prober.Require it probes no other feature, which would
// load modules needlessly.
func (h *host) requireESP(ctx context.Context) error {
	return netns.Scratch(func() error {
		present, err := h.probeESP(ctx)
		if err == nil && !present {
			err = Absent(FeatureESP)
		}
		return err
	})
}

// probeESP reports whether the kernel supports ESP, by adding an SA. It returns false before Linux 5.0, where firewall
// rules cannot match on a packet's outbound SA.
func probeESP(ctx context.Context) (bool, error) {
	conn, err := rtnl.DialIPsec()
	if errors.Is(err, unix.EPROTONOSUPPORT) || !atLeast(Release(), "5.0") {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer conn.Close() //nolint:errcheck // all that it did goes
	local := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	state := rtnl.State{From: local, To: local, Association: netstate.Association{SPI: 1, Key: netstate.Secret(make([]byte, 20))}}
	errs, err := conn.ExecuteAll(ctx, rtnl.AddState(state))
	if err != nil {
		return false, err
	}
	if errs[0] != nil && errors.Is(lacksESP(errs[0]), cnm.Unsupported) {
		return false, nil
	}
	return errs[0] == nil, errs[0]
}

// tried runs the requests and reports whether the kernel supports them.
func tried(ctx context.Context, conn *rtnl.Conn, requests ...rtnl.Request) (bool, error) {
	errs, err := conn.ExecuteAll(ctx, requests...)
	if err != nil {
		return false, err
	}
	for _, err := range errs {
		switch {
		case err == nil, errors.Is(err, unix.EINVAL), errors.Is(err, unix.EEXIST):
		case unknown(err):
			return false, nil
		default:
			return false, err
		}
	}
	return true, nil
}

// unknown reports whether err means that the kernel lacks a link kind (EOPNOTSUPP) or a traffic control module
// (ENOENT).
func unknown(err error) bool { return errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOENT) }

// prober implements Prober. It probes once and caches the result, since kernel features change only when modules are
// installed.
type prober struct {
	fastPaths *fastPaths

	mu   sync.Mutex // guards list
	list []FeatureStatus
}

// List returns all known kernel features and whether each is present. The first successful call probes the kernel.
func (p *prober) List() ([]FeatureStatus, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.list == nil {
		list, err := Features(context.Background())
		if err != nil {
			return nil, err
		}
		p.list = list
	}
	return append([]FeatureStatus(nil), p.list...), nil
}

// Require returns an Unsupported error that names the first of the features that the kernel lacks.
func (p *prober) Require(features ...Feature) error {
	list, err := p.List()
	if err != nil {
		return err
	}
	return RequireOf(list, features...)
}

func (h *host) Features() Prober { return &h.prober }

// FastPath returns nil if the eBPF fast path can be used, and otherwise an error that says why not.
func (p *prober) FastPath() error { return p.fastPaths.available() }
