package nft

import "github.com/google/nftables"

// None of our filter chains may have the same priority as one of the kernel's own hooks, because their order would then
// depend on which was registered first. That matters most for bridges. br_netfilter hooks in at priority 0, and on
// older kernels also at -1. It takes the frame through the IP hooks and resumes at priority 1, skipping any chain that
// had not yet run at a lower priority.

// bridgeFirst is NF_BR_PRI_NAT_DST_BRIDGED (include/uapi/linux/netfilter_bridge.h), for source checks.
func bridgeFirst() *nftables.ChainPriority { return nftables.ChainPriorityRef(-300) }

// bridgeFilter returns the chain priority NF_BR_PRI_FILTER_BRIDGED. Chains at this priority run after our anti-spoofing
// checks and before br_netfilter.
func bridgeFilter() *nftables.ChainPriority { return nftables.ChainPriorityRef(-200) }

// priorityOffset returns priority plus the offset by.
func priorityOffset(priority *nftables.ChainPriority, by int32) *nftables.ChainPriority {
	return nftables.ChainPriorityRef(*priority + nftables.ChainPriority(by))
}
