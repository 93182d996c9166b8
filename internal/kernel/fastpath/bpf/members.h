// Forwarding between the ports of a bridge, and between a port and the bridge's own interface, the gateway.
// Linux 5.10 must accept this code.
#pragma once

#include "headers.h"

// The key of the member table. Fields that are zero match any value; entry_linux.go lists the kinds of rows.
struct member {
	__u32 link;
	struct mac mac;
	__u16 family;
	struct address address;
};

// FAMILY_GATEWAY sets a gateway's row apart from that of a container on another host, which may claim its MAC address.
enum { FAMILY_GATEWAY = 1 };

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
// GATEWAY_SAMPLE is the same for a datagram from the gateway.
#define GATEWAY_SAMPLE 0x6c6f

enum choice {
	PATH_FULL,
	PATH_ROUTED,  // the full path, from a member container to something that is no member of its bridge
	PATH_OPENING, // the full path, for the SYN of a connection whose other segments take the fast path
	PATH_SAMPLE,  // the full path, for a datagram whose flow takes the fast path if it arrives
	PATH_FAST,
	PATH_GATEWAY, // past the bridge to the gateway, and from there through the IP hooks and conntrack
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

static __always_inline bool is_initial_syn(const struct headers *h) { return (h->tcp.flags & (TCP_SYN | TCP_ACK)) == TCP_SYN; }

static __always_inline bool is_leased(const struct udp_flow *flow)
{
	const __u64 *delivered = bpf_map_lookup_elem(&dnet_flows, flow);
	if (!delivered)
		return false;
	__u64 then = *delivered; // before the clock is read, since another CPU may renew it
	return bpf_ktime_get_ns() - then <= LEASE;
}

static __always_inline const struct place *find_gateway(__u32 bridge, struct mac mac)
{
	struct member gateway = {.link = bridge, .mac = mac, .family = FAMILY_GATEWAY};
	return bpf_map_lookup_elem(&dnet_members, &gateway);
}

// path_to_gateway decides on a member's frame for the gateway, and overwrites flow. No program sees what the bridge
// passes up, so a datagram uses the lease of the opposite direction.
static __always_inline enum choice path_to_gateway(const struct headers *h, __u32 link, __u32 flags, struct udp_flow *flow)
{
	enum { LOOPBACK_NETWORK = 127, PORT_DHCP_SERVER = 67, PORT_DHCPV6_SERVER = 547 }; // left for the source check to drop

	if (!is_ipv6(h) && bpf_ntohl(h->v4.destination) >> 24 == LOOPBACK_NETWORK)
		return PATH_FULL;
	if (h->protocol == PROTOCOL_TCP)
		return is_initial_syn(h) ? PATH_ROUTED : PATH_GATEWAY;
	__u16 port = bpf_ntohs(h->vxlan.udp.source);
	if (flags & MEMBER_TCP_ONLY || port == PORT_DHCP_SERVER || port == PORT_DHCPV6_SERVER)
		return PATH_ROUTED;
	name_receiver(&flow->sender, 0, h);
	name_sender(&flow->receiver, link, h);
	flow->ports = swap_ports(h->ports);
	return is_leased(flow) ? PATH_GATEWAY : PATH_ROUTED;
}

// choose_path decides on a frame that has arrived at a port or tunnel. It sets next to the receiver's port for PATH_FAST,
// and to the bridge for PATH_GATEWAY.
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
	if (!to && otherwise == PATH_ROUTED && find_gateway(bridge, h->ethernet.destination)) {
		next->link = bridge;
		return path_to_gateway(h, link, flags, &flow);
	}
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
		return is_initial_syn(h) ? PATH_OPENING : PATH_FAST;
	if (next->flags & MEMBER_TCP_ONLY)
		return PATH_FULL;

	flow.receiver.link = next->link;
	flow.ports = h->ports;
	return is_leased(&flow) ? PATH_FAST : PATH_SAMPLE;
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
	if (choice == PATH_GATEWAY)
		return bpf_redirect(next->link, BPF_F_INGRESS);
	if (choice == PATH_OPENING)
		skb->priority = OPENING_PRIORITY;
	if (choice == PATH_SAMPLE)
		skb->tc_index = UDP_SAMPLE;
	return NEXT;
}

// record_sample records the flow of a datagram with UDP_SAMPLE or GATEWAY_SAMPLE. The gateway's link counts as zero.
static __always_inline void record_sample(struct __sk_buff *skb, struct headers *h, struct udp_flow *flow)
{
	__u32 link = skb->tc_index == UDP_SAMPLE ? skb->ingress_ifindex : 0;

	skb->tc_index = 0;
	if (!read_frame(skb, 0, h) || h->protocol != PROTOCOL_UDP)
		return;
	name_sender(&flow->sender, link, h);
	name_receiver(&flow->receiver, skb->ifindex, h);
	flow->ports = h->ports;
	__u64 now = bpf_ktime_get_ns();
	bpf_map_update_elem(&dnet_flows, flow, &now, BPF_ANY);
}

// send_from_gateway sends what the host has routed to a member straight to its port.
static __always_inline int send_from_gateway(struct __sk_buff *skb, struct headers *h, struct udp_flow *flow)
{
	if (!read_frame(skb, 0, h))
		return NEXT;
	name_receiver(&flow->receiver, skb->ifindex, h);
	const struct place *to = bpf_map_lookup_elem(&dnet_members, &flow->receiver);
	if (!to || !(to->flags & MEMBER_RECEIVER))
		return NEXT;
	if (h->protocol == PROTOCOL_TCP)
		return is_initial_syn(h) ? NEXT : bpf_redirect(to->link, 0);
	if (to->flags & MEMBER_TCP_ONLY)
		return NEXT;

	name_sender(&flow->sender, 0, h);
	flow->receiver.link = to->link;
	flow->ports = h->ports;
	if (is_leased(flow))
		return bpf_redirect(flow->receiver.link, 0);
	skb->tc_index = GATEWAY_SAMPLE;
	return NEXT;
}

// leave_link runs at the egress of bridges, ports and tunnels. h is zeroed scratch space.
static __always_inline int leave_link(struct __sk_buff *skb, struct headers *h)
{
	struct udp_flow flow;

	if (skb->tc_index == UDP_SAMPLE || skb->tc_index == GATEWAY_SAMPLE) {
		record_sample(skb, h, &flow);
		return NEXT;
	}
	const struct ethernet *ethernet = (void *)(long)skb->data;
	if ((void *)(ethernet + 1) > (void *)(long)skb->data_end)
		return NEXT;
	const struct place *gateway = find_gateway(skb->ifindex, ethernet->source);
	// A redirect would skip the bridge's qdisc.
	return gateway && gateway->flags & MEMBER_DIRECT ? send_from_gateway(skb, h, &flow) : NEXT;
}
