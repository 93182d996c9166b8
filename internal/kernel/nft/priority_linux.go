package nft

import "github.com/google/nftables"

// No filter chain may share a priority with one of the kernel's own hooks, because their order would depend on which was
// registered first. That matters most for bridges: br_netfilter hooks in at 0 (at -1 too, on older kernels), takes the frame
// through the IP hooks, and resumes at priority 1. It skips any chain between the two.

// bridgeFirst is NF_BR_PRI_NAT_DST_BRIDGED (include/uapi/linux/netfilter_bridge.h), for source checks.
func bridgeFirst() *nftables.ChainPriority { return nftables.ChainPriorityRef(-300) }

// bridgeFilter is NF_BR_PRI_FILTER_BRIDGED: after the source checks, and before br_netfilter.
func bridgeFilter() *nftables.ChainPriority { return nftables.ChainPriorityRef(-200) }

// priorityOffset returns priority plus the offset by.
func priorityOffset(priority *nftables.ChainPriority, by int32) *nftables.ChainPriority {
	return nftables.ChainPriorityRef(*priority + nftables.ChainPriority(by))
}
