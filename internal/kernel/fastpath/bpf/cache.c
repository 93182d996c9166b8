// The programs of the flow cache, for Linux 6.6 and later. None drops a packet, unless a helper fails in the middle of
// a change. None returns TC_ACT_OK, which would overwrite tc_index and skip other programs.

#include "tunnel.h"

// translate sends a TCP segment on as its entry says. It never uses bpf_redirect_peer, which would overtake probes.
static __always_inline int translate(struct __sk_buff *skb, struct headers *h, enum side side)
{
	if (!translating || h->protocol != PROTOCOL_TCP)
		return NEXT;
	struct translation *t = find_translation(skb, h, side);
	if (!t)
		return NEXT;
	if (!rewrite(skb, h, t))
		return TC_ACT_SHOT;
	if (side != SIDE_TUNNEL && t->into_tunnel)
		return send_through(skb, h, t->lease.link);
	return bpf_redirect(t->lease.link, 0);
}

// translation_probe returns the packet's probe if it is one of STEP_TRANSLATE or STEP_FORGET.
static __always_inline struct probe *translation_probe(struct __sk_buff *skb)
{
	struct probe *p = translating ? probe_of(skb) : NULL;
	return p && (p->step == STEP_TRANSLATE || p->step == STEP_FORGET) ? p : NULL;
}

// Bridge ports, which include the tunnels of overlay networks. These two run in place of those in forward.c.

SEC("tc")
int dnet_port_in(struct __sk_buff *skb)
{
	struct headers h = {};
	bool known = read_frame(skb, 0, &h);
	if (known)
		learn_unwrapping(skb, &h);
	drop_cookie(skb);
	if (!known)
		return NEXT;

	struct place next = {};
	enum choice choice = choose_path(&h, skb->ifindex, &next);
	// A redirect to the gateway queues the segment, so translated ones would overtake it.
	if (choice == PATH_ROUTED || (choice == PATH_GATEWAY && translating && h.protocol == PROTOCOL_TCP))
		return translate(skb, &h, SIDE_PORT);
	if (choice == PATH_FAST && next.flags & MEMBER_REMOTE)
		return send_through(skb, &h, next.link);
	return take_path(skb, choice, &next);
}

SEC("tc")
int dnet_port_out(struct __sk_buff *skb)
{
	struct headers h = {};
	struct probe *p = translation_probe(skb);
	if (!p)
		return leave_link(skb, &h);
	struct member receiver;
	if (!read_frame(skb, 0, &h))
		return NEXT;
	// The probe also passes the bridge, which has the receiver's other row, and other ports if it is flooded.
	name_receiver(&receiver, skb->ifindex, &h);
	const struct place *row = bpf_map_lookup_elem(&dnet_members, &receiver);
	if (row && !(row->flags & MEMBER_RECEIVER))
		learn_translation(skb, p, &h, SIDE_PORT);
	return NEXT;
}

// The routed tunnels of published services.

SEC("tc")
int dnet_tunnel_in(struct __sk_buff *skb)
{
	struct headers h = {};
	bool known = read_frame(skb, 0, &h);
	if (known)
		learn_unwrapping(skb, &h);
	drop_cookie(skb);
	return known ? translate(skb, &h, SIDE_TUNNEL) : NEXT;
}

SEC("tc")
int dnet_tunnel_out(struct __sk_buff *skb)
{
	struct headers h = {};
	struct probe *p = translation_probe(skb);
	if (p && read_frame(skb, 0, &h))
		learn_translation(skb, p, &h, SIDE_TUNNEL);
	return NEXT;
}

// Uplinks.

SEC("tc")
int dnet_uplink_in(struct __sk_buff *skb)
{
	struct headers h = {};
	drop_cookie(skb);
	if (!read_frame(skb, 0, &h))
		return NEXT;
	return h.protocol == PROTOCOL_UDP ? unwrap(skb, &h, false) : translate(skb, &h, SIDE_UPLINK);
}

SEC("tc")
int dnet_uplink_out(struct __sk_buff *skb)
{
	struct probe *p = probe_of(skb);
	if (!p)
		return NEXT;
	if (p->step == STEP_WRAP) {
		end_probe(skb, p);
		if (read_frame(skb, 0, &p->wrapping.outer))
			learn_wrapping(skb, p, sizeof(struct ethernet));
		return NEXT;
	}
	struct headers h = {};
	if (p->step != STEP_UNWRAP && read_frame(skb, 0, &h))
		learn_translation(skb, p, &h, SIDE_UPLINK);
	return NEXT;
}

// WireGuard links, which have no Ethernet header.

SEC("tc")
int dnet_wg_in(struct __sk_buff *skb)
{
	struct headers h = {.ethernet.type = skb->protocol};
	drop_cookie(skb);
	return read_packet(skb, 0, &h) ? unwrap(skb, &h, true) : NEXT;
}

SEC("tc")
int dnet_wg_out(struct __sk_buff *skb)
{
	struct probe *p = probe_of(skb);
	if (!p || p->step != STEP_WRAP)
		return NEXT;
	end_probe(skb, p);
	p->wrapping.outer.ethernet = (struct ethernet){.type = skb->protocol};
	if (read_packet(skb, 0, &p->wrapping.outer))
		learn_wrapping(skb, p, 0);
	return NEXT;
}

char dnet_license[] SEC("license") = "Apache-2.0";
