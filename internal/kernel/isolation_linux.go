package kernel

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// isolation is the state of the netstate.Isolation table.
type isolation struct {
	mu sync.Mutex // guards the fields below
	// bridge is empty if no bridge is isolated.
	bridge string
	// byBridgeOption is true on a kernel whose bridge rules cannot match a bridge's name. That one bridge then passes its
	// frames to the IP firewall, which the host's other bridges do not.
	byBridgeOption bool
}

// setIsolation writes or removes the table. It returns Unsupported if this host cannot isolate a bridge without loading
// br_netfilter.
func (f *firewall) setIsolation(ctx context.Context, want netstate.Isolation) error {
	f.isolation.mu.Lock()
	defer f.isolation.mu.Unlock()

	if want.Bridge == "" {
		f.isolation.bridge = ""
		return f.writeIsolation(nft.RemoveIsolation)
	}
	if f.options.Backend == NoFirewall {
		return cnm.E("", cnm.Unsupported, errors.New("the firewall is disabled"))
	}

	return f.isolate(ctx, want.Bridge)
}

// isolate installs the isolation of a bridge, which need not exist. The caller holds f.isolation.mu.
func (f *firewall) isolate(ctx context.Context, bridge string) error {
	err := f.writeIsolation(func() (func() error, error) { return nft.IsolateFrames(bridge) })
	byBridgeOption := err != nil
	if byBridgeOption && !hasBuiltInBridgeNetfilter() {
		if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EOPNOTSUPP) {
			return cnm.E("", cnm.Unsupported, fmt.Errorf("this kernel cannot match a bridge's name (CONFIG_NFT_BRIDGE_META): %w", err))
		}
		return err
	}

	if err := f.writeIsolation(func() (func() error, error) { return nft.IsolatePackets(bridge) }); err != nil {
		return err
	}
	f.isolation.bridge, f.isolation.byBridgeOption = bridge, byBridgeOption
	if !byBridgeOption {
		return nil
	}

	return f.requestOfBridge(ctx, rtnl.FilterBridged(bridge))
}

func (f *firewall) writeIsolation(write func() (closeSocket func() error, err error)) error {
	return f.inside(func() error {
		closeSocket, err := write()
		container{f.h}.closeLater(closeSocket)
		return err
	})
}

// requestOfBridge sends a netlink request about the isolated bridge. It is no error if the bridge does not exist.
func (f *firewall) requestOfBridge(ctx context.Context, request rtnl.Request) error {
	s, err := f.h.space("")
	if err != nil {
		return err
	}
	defer s.release()

	if err := s.conn.Execute(ctx, request); !errors.Is(err, unix.ENODEV) {
		return errno.Wrap(fmt.Sprintf("isolate bridge %q", f.isolation.bridge), err)
	}
	return nil
}

// hasBuiltInBridgeNetfilter reports whether br_netfilter is part of the kernel. A module will not do: it may be missing
// after the next boot, and loading it turns it on for all bridges.
func hasBuiltInBridgeNetfilter() bool {
	_, absent := os.Stat("/proc/sys/net/bridge")
	_, noModule := os.Stat("/sys/module/br_netfilter/initstate")

	return absent == nil && errors.Is(noModule, os.ErrNotExist)
}

// holdsIsolation reports whether the kernel has the table.
func (f *firewall) holdsIsolation(ctx context.Context, want netstate.Isolation) (bool, error) {
	f.isolation.mu.Lock()
	defer f.isolation.mu.Unlock()

	if want.Bridge != f.isolation.bridge {
		return false, nil
	}
	return f.isIsolated(ctx)
}

// isIsolated reports whether the isolation that was last written is complete. The caller holds f.isolation.mu.
func (f *firewall) isIsolated(ctx context.Context) (whole bool, err error) {
	if f.isolation.bridge == "" {
		return true, nil
	}

	err = f.inside(func() (err error) {
		whole, err = nft.Isolates(f.isolation.bridge, !f.isolation.byBridgeOption)
		return err
	})
	if !whole || !f.isolation.byBridgeOption {
		return whole, err
	}

	var link rtnl.Link
	err = f.requestOfBridge(ctx, rtnl.GetLink(f.isolation.bridge, &link))
	return err == nil && (link.Index == 0 || link.FiltersBridged), err
}

// restoreIsolation installs the isolation again if it is incomplete. It returns 1 if it did, and 0 otherwise.
func (f *firewall) restoreIsolation(ctx context.Context) (int, error) {
	f.isolation.mu.Lock()
	defer f.isolation.mu.Unlock()

	if whole, err := f.isIsolated(ctx); whole || err != nil {
		return 0, err
	}
	return 1, f.isolate(ctx, f.isolation.bridge)
}
