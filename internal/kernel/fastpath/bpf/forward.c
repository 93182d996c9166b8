// The two programs in the tc blocks that all bridge ports share. They outlive the process that attached them.

#include "members.h"

enum { HOOK_INGRESS, HOOK_EGRESS, HOOKS };

// The flow cache's programs for ports, which run instead of those below. The kernel empties this map when its last
// descriptor is closed.
struct {
	__uint(type, BPF_MAP_TYPE_PROG_ARRAY);
	__uint(key_size, sizeof(__u32));
	__uint(value_size, sizeof(__u32));
	__uint(max_entries, HOOKS);
} dnet_hooks SEC(".maps");

SEC("tc")
int dnet_forwarder(struct __sk_buff *skb)
{
	bpf_tail_call(skb, &dnet_hooks, HOOK_INGRESS);

	struct headers h = {};
	struct place next = {};
	if (!read_frame(skb, 0, &h))
		return NEXT;
	return take_path(skb, choose_path(&h, skb->ifindex, &next), &next);
}

// A later process finds all maps through this program.
SEC("tc")
int dnet_learner(struct __sk_buff *skb)
{
	bpf_tail_call(skb, &dnet_hooks, HOOK_EGRESS);

	struct headers h = {};
	return leave_link(skb, &h);
}

char dnet_license[] SEC("license") = "Apache-2.0";
