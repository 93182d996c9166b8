package nft

import "github.com/google/nftables"

// Our filter chains must not have the same priority as one of the kernel's own hooks. With equal priorities, the order
// would depend on which was registered first.
//
// The order matters most for bridges. br_netfilter has a hook at priority 0, and on older kernels also at -1. That hook
// passes the frame through the IP hooks, and then resumes the bridge hooks at priority 1. A chain of ours with a
// priority below 1 that had not run yet would be skipped.

// bridgeFirst returns the priority of the chain that checks the source addresses of bridged frames. The value is
// NF_BR_PRI_NAT_DST_BRIDGED (include/uapi/linux/netfilter_bridge.h).
func bridgeFirst() *nftables.ChainPriority { return nftables.ChainPriorityRef(-300) }

// bridgeFilter returns the chain priority NF_BR_PRI_FILTER_BRIDGED. Chains at this priority run after our anti-spoofing
// checks and before br_netfilter.
func bridgeFilter() *nftables.ChainPriority { return nftables.ChainPriorityRef(-200) }

// priorityOffset returns the sum of a chain priority and an offset.
func priorityOffset(priority *nftables.ChainPriority, by int32) *nftables.ChainPriority {
	return nftables.ChainPriorityRef(*priority + nftables.ChainPriority(by))
}
