package nft

import (
	"errors"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// IsolationTable names the two tables of [netstate.Isolation]. The name has no instance ID, because the bridge belongs to
// no instance, and because a purge or an earlier release must leave the tables in place while the bridge is in use.
const IsolationTable = "libnetwork-gwbridge"

// isolatedFrames returns the bridge table that drops frames between the ports of a bridge. It needs the kernel option
// NFT_BRIDGE_META.
//
// Unicast frames are dropped before br_netfilter sees them. In the forward hook they could not be told from connections to
// a published port, which br_netfilter bridges after DNAT.
func isolatedFrames(bridge string) layout {
	onBridge := all(meta(expr.MetaKeyBRIIIFNAME, register1), equals(linkName(bridge)...))
	toOtherHost := all(meta(expr.MetaKeyPKTTYPE, register1), equals(unix.PACKET_OTHERHOST))

	return layout{table: &nftables.Table{Name: IsolationTable, Family: nftables.TableFamilyBridge}, chains: []chain{
		base("prerouting", nftables.ChainHookPrerouting, bridgeFirst(), nftables.ChainTypeFilter,
			static("drop frames that are not for the host", toOtherHost, onBridge, drop())),
		base("forward", nftables.ChainHookForward, bridgeFilter(), nftables.ChainTypeFilter,
			static("drop broadcasts and multicasts between containers", isMulticast(), onBridge, drop())),
	}}
}

// isolatedPackets returns the inet table that keeps a container from using the host as a router to its neighbours. With
// br_netfilter, it also sees bridged packets.
func isolatedPackets(bridge string) layout {
	by := func(link expr.MetaKey) match { return all(meta(link, register1), equals(linkName(bridge)...)) }
	staysOnBridge := all(by(expr.MetaKeyIIFNAME), by(expr.MetaKeyOIFNAME))

	// Two rules, because a packet that conntrack does not track matches no test of its status.
	return layout{table: &nftables.Table{Name: IsolationTable, Family: tableFamily}, chains: []chain{
		base("forward", nftables.ChainHookForward, nftables.ChainPriorityFilter, nftables.ChainTypeFilter,
			static("accept connections to published ports", staysOnBridge, translated(), accept()),
			static("drop other packets between containers", staysOnBridge, drop())),
	}}
}

// IsolateFrames writes the table that drops frames between a bridge's ports, in the calling thread's namespace. The returned
// closeSocket function may take 10 ms, so callers run it in the background. It is nil on error.
func IsolateFrames(bridge string) (closeSocket func() error, err error) {
	return update("isolate frames", func(s socket) error { return isolatedFrames(bridge).sync(s, nil, nil) })
}

// IsolatePackets is like [IsolateFrames], for the packets that the host forwards from a bridge back to it.
func IsolatePackets(bridge string) (closeSocket func() error, err error) {
	return update("isolate packets", func(s socket) error { return isolatedPackets(bridge).sync(s, nil, nil) })
}

// RemoveIsolation deletes the tables that [IsolateFrames] and [IsolatePackets] write.
func RemoveIsolation() (closeSocket func() error, err error) {
	return update("remove isolation", func(s socket) error {
		return errors.Join(isolatedFrames("").remove(s), isolatedPackets("").remove(s))
	})
}

// Isolates reports whether the table of [IsolatePackets] has all its rules, and that of [IsolateFrames] too if withFrames
// is true.
func Isolates(bridge string, withFrames bool) (bool, error) {
	return query("read the isolation", func(s socket) (bool, error) {
		whole, err := isolatedPackets(bridge).holds(s, nil, false)
		if !whole || !withFrames {
			return whole, err
		}

		return isolatedFrames(bridge).holds(s, nil, false)
	})
}
