// Forwarding between the ports of a bridge. Linux 5.10 must accept this code.
#pragma once

#include "headers.h"

// The key of the member table. Fields that are zero match any value; entry_linux.go lists the kinds of rows.
struct member {
	__u32 link;
	struct mac mac;
	__u16 family;
	struct address address;
};

enum {
	MEMBER_TCP_ONLY = 1,
	MEMBER_RECEIVER = 2,
	MEMBER_DIRECT = 4,
	MEMBER_REMOTE = 8, // never stored: choose_path sets it for a receiver behind a tunnel
};

// A sender's row names its bridge, and a receiver's row its port.
struct place {
	__u32 link, flags;
};

struct udp_flow {
	struct member sender, receiver;
	__be32 ports;
};

// The members take up to 1 MiB of buckets. A link for which there is no room takes the full path.
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(key_size, sizeof(struct member));
	__uint(value_size, sizeof(struct place));
	__uint(max_entries, 1 << 16);
	__uint(map_flags, BPF_F_NO_PREALLOC);
} dnet_members SEC(".maps");

// When the full path last delivered each UDP flow, in about 1 MiB.
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(key_size, sizeof(struct udp_flow));
	__uint(value_size, sizeof(__u64));
	__uint(max_entries, 1 << 13);
} dnet_flows SEC(".maps");

// LEASE is how long the firewall's verdict on one packet holds for the rest of its flow, in nanoseconds: FlowTime.
#define LEASE 1000000000ULL

// OPENING_PRIORITY is netstate.FastPathPriority.
#define OPENING_PRIORITY (0x7ffb << 16)

// UDP_SAMPLE is the tc_index of a datagram whose delivery is to be recorded. A container gains nothing by forging it,
// because only packets that have passed the firewall reach the egress of a port.
#define UDP_SAMPLE 0x6c6e

enum choice {
	PATH_FULL,
	PATH_ROUTED,  // the full path, from a member container to something that is no member of its bridge
	PATH_OPENING, // the full path, for the SYN of a connection whose other segments take the fast path
	PATH_SAMPLE,  // the full path, for a datagram whose flow takes the fast path if it arrives
	PATH_FAST,
};

static __always_inline void name_sender(struct member *m, __u32 link, const struct headers *h)
{
	m->link = link;
	m->mac = h->ethernet.source;
	m->family = family_of(h);
	copy_source(&m->address, h);
}

static __always_inline void name_receiver(struct member *m, __u32 link, const struct headers *h)
{
	m->link = link;
	m->mac = h->ethernet.destination;
	m->family = family_of(h);
	copy_destination(&m->address, h);
}

// choose_path decides on a frame that has arrived at a port or tunnel. For PATH_FAST it sets next to the receiver's port.
static __always_inline enum choice choose_path(const struct headers *h, __u32 link, struct place *next)
{
	struct udp_flow flow;
	struct member part = {.link = link};
	enum choice otherwise = PATH_ROUTED;

	name_sender(&flow.sender, link, h);
	const struct place *from = bpf_map_lookup_elem(&dnet_members, &flow.sender);
	if (!from) { // a tunnel is known by its link alone
		from = bpf_map_lookup_elem(&dnet_members, &part);
		if (!from)
			return PATH_FULL;
		otherwise = PATH_FULL;
	}

	__u32 bridge = from->link, flags = from->flags & MEMBER_TCP_ONLY;
	name_receiver(&flow.receiver, bridge, h);
	const struct place *to = bpf_map_lookup_elem(&dnet_members, &flow.receiver);
	if (!to) { // a container on another host is known by its MAC address alone
		part = (struct member){.link = bridge, .mac = h->ethernet.destination};
		to = bpf_map_lookup_elem(&dnet_members, &part);
		if (!to)
			return otherwise;
		flags |= MEMBER_REMOTE;
	}
	*next = (struct place){.link = to->link, .flags = flags | to->flags};
	if (!next->link || next->link == link)
		return PATH_FULL;

	part = (struct member){.link = bridge, .family = flow.sender.family};
	if (!bpf_map_lookup_elem(&dnet_members, &part)) // the bridge has no fast path for this IP family
		return PATH_FULL;
	if (h->protocol == PROTOCOL_TCP)
		return (h->tcp.flags & (TCP_SYN | TCP_ACK)) == TCP_SYN ? PATH_OPENING : PATH_FAST;
	if (next->flags & MEMBER_TCP_ONLY)
		return PATH_FULL;

	flow.receiver.link = next->link;
	flow.ports = h->ports;
	const __u64 *delivered = bpf_map_lookup_elem(&dnet_flows, &flow);
	if (!delivered)
		return PATH_SAMPLE;
	__u64 then = *delivered; // before the clock is read, since another CPU may renew it
	return bpf_ktime_get_ns() - then > LEASE ? PATH_SAMPLE : PATH_FAST;
}

static __always_inline int deliver(struct __sk_buff *skb, const struct place *next)
{
	enum { PACKET_HOST = 0 };

	skb->tc_index = 0;
	if (!(next->flags & MEMBER_DIRECT))
		return bpf_redirect(next->link, 0);
	// Clear the mark and set the packet type, as crossing a veth would.
	skb->mark = 0;
	bpf_skb_change_type(skb, PACKET_HOST);
	return bpf_redirect_peer(next->link, 0);
}

static __always_inline int take_path(struct __sk_buff *skb, enum choice choice, const struct place *next)
{
	if (choice == PATH_FAST)
		return deliver(skb, next);
	if (choice == PATH_OPENING)
		skb->priority = OPENING_PRIORITY;
	if (choice == PATH_SAMPLE)
		skb->tc_index = UDP_SAMPLE;
	return NEXT;
}

// record_sample runs at the egress of ports and tunnels, and records the flow of a datagram with UDP_SAMPLE.
static __always_inline void record_sample(struct __sk_buff *skb)
{
	if (skb->tc_index != UDP_SAMPLE)
		return;
	skb->tc_index = 0;

	struct headers h = {};
	if (!read_frame(skb, 0, &h) || h.protocol != PROTOCOL_UDP)
		return;
	struct udp_flow flow;
	name_sender(&flow.sender, skb->ingress_ifindex, &h);
	name_receiver(&flow.receiver, skb->ifindex, &h);
	flow.ports = h.ports;
	__u64 now = bpf_ktime_get_ns();
	bpf_map_update_elem(&dnet_flows, &flow, &now, BPF_ANY);
}
