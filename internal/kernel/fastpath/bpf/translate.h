// Translation repeats what routing and NAT did to a TCP segment, from the ingress of one link to the egress of another.
#pragma once

#include "probe.h"

// This is no LRU map, because the sweep must see every connection that conntrack has missed packets of.
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__type(key, struct flow);
	__type(value, struct translation);
	__uint(max_entries, 1 << 16);
	__uint(map_flags, BPF_F_NO_PREALLOC);
} dnet_nat SEC(".maps");

// Conntrack must see each segment that changes a connection's state.
static __always_inline bool changes_state(const struct headers *h) { return h->tcp.flags & (TCP_SYN | TCP_FIN | TCP_RST); }

static __always_inline __u16 fold(__u32 sum)
{
	sum = (sum & 0xffff) + (sum >> 16);
	return sum + (sum >> 16);
}

// ipv4_checksum_after updates a header checksum for words whose sum has grown by added (RFC 1624).
static __always_inline __u16 ipv4_checksum_after(__u16 checksum, __u32 added) { return ~fold((__u16)~checksum + added); }

static __always_inline struct translation *translation_of(const struct headers *h, __u32 link)
{
	struct flow flow;
	name_flow(&flow, link, h);
	return bpf_map_lookup_elem(&dnet_nat, &flow);
}

static __always_inline void note_progress(struct progress *p, const struct headers *h)
{
	__u32 sequence = bpf_ntohl(h->tcp.sequence), acknowledged = bpf_ntohl(h->tcp.acknowledgement), size = data_size(h);
	if (!p->segments++) {
		p->first = p->end = sequence;
		p->acknowledged = acknowledged;
	}
	if ((__s32)(acknowledged - p->acknowledged) > 0)
		p->acknowledged = acknowledged;
	p->closed = !h->tcp.window;
	if (size) {
		p->repeated = (sequence - p->end) >> 31;
		p->first = sequence;
		p->end = sequence + size;
	}
}

// find_translation returns the entry that covers a TCP segment. Otherwise the segment takes the full path, perhaps as a probe.
static __always_inline struct translation *find_translation(struct __sk_buff *skb, const struct headers *h, enum side side)
{
	struct translation *t = translation_of(h, skb->ifindex);
	if (changes_state(h)) {
		if (t) {
			struct flow flow;
			name_flow(&flow, skb->ifindex, h);
			bpf_map_delete_elem(&dnet_nat, &flow);
		}
		// Conntrack must see the ACK of a FIN. After a RST it may still call the connection established, so the sweep
		// must find neither direction.
		if (!(h->tcp.flags & TCP_SYN))
			start_probe(skb, STEP_FORGET, skb->ifindex, h);
		return NULL;
	}
	if (t)
		note_progress(&t->progress, h);
	else if (!is_sampled(h))
		return NULL;
	if (side == SIDE_UPLINK && has_ipsec(skb))
		return NULL;

	__u32 size = size_of(skb, h);
	if (t && covers(&t->lease, h, skb->mark, size))
		return t;
	struct probe *p = start_probe(skb, STEP_TRANSLATE, skb->ifindex, h);
	if (p) {
		p->side = side;
		open_lease(&p->lease, h, skb->mark, size);
	}
	return NULL;
}

// rewrite translates the frame and its copy h. If it fails, the frame is damaged.
static __always_inline bool rewrite(struct __sk_buff *skb, struct headers *h, struct translation *t)
{
	const __u32 ip = sizeof h->ethernet, tcp = ip + ip_header_size(h), checksum = tcp + offsetof(struct tcp, checksum);

	t->progress.carried = true;
	h->ethernet.destination = t->destination;
	h->ethernet.source = t->source;
	if (bpf_skb_store_bytes(skb, 0, &h->ethernet, sizeof h->ethernet, 0))
		return false;
	if (is_ipv6(h)) {
		h->v6.hop_limit = t->ttl;
		h->v6.source = t->after.source;
		h->v6.destination = t->after.destination;
		// No header checksum makes up for this change, so the sum of a CHECKSUM_COMPLETE packet must follow it.
		if (bpf_skb_store_bytes(skb, ip, &h->v6, sizeof h->v6, BPF_F_RECOMPUTE_CSUM))
			return false;
	} else {
		__u32 ttl_sum = bpf_htons(t->ttl << 8) + (__u16)~bpf_htons(h->v4.ttl << 8);
		h->v4.checksum = ipv4_checksum_after(h->v4.checksum, t->address_sum + ttl_sum);
		h->v4.ttl = t->ttl;
		h->v4.source = t->after.source.words[0];
		h->v4.destination = t->after.destination.words[0];
		if (bpf_skb_store_bytes(skb, ip, &h->v4, sizeof h->v4, 0))
			return false;
	}
	if (bpf_l4_csum_replace(skb, checksum, 0, t->address_sum, BPF_F_PSEUDO_HDR))
		return false;
	skb->mark = t->lease.mark;
	skb->priority = t->lease.priority;
	if (h->ports == t->after.ports)
		return true;
	h->ports = t->after.ports;
	return !bpf_skb_store_bytes(skb, tcp, &h->ports, sizeof h->ports, 0) && !bpf_l4_csum_replace(skb, checksum, 0, t->port_sum, 0);
}

// reverse turns a flow that leaves by a link into the one that answers it.
static __always_inline void reverse(struct flow *f)
{
	struct address source = f->source;
	f->source = f->destination;
	f->destination = source;
	f->ports = swap_ports(f->ports);
}

// expect_answers gives the other direction an entry without a lease, unless it has one, so that no ACK goes unnoted. It
// uses up the probe.
static __always_inline void expect_answers(struct probe *p)
{
	struct translation *t = &p->translation;
	struct flow answers = t->after;
	t->after = p->flow;
	reverse(&answers);
	reverse(&t->after);
	t->lease = (struct lease){};
	t->progress = (struct progress){.acknowledged = bpf_ntohl(p->stamp.sequence)};
	bpf_map_update_elem(&dnet_nat, &answers, t, BPF_NOEXIST);
}

// learn_translation ends a probe of STEP_TRANSLATE or STEP_FORGET, whose headers are now h.
static __always_inline void learn_translation(struct __sk_buff *skb, struct probe *p, const struct headers *h, enum side side)
{
	end_probe(skb, p);
	if (h->protocol != PROTOCOL_TCP || !is_probe(p, h))
		return;
	if (p->step == STEP_FORGET) {
		name_flow(&p->flow, skb->ifindex, h);
		reverse(&p->flow);
		bpf_map_delete_elem(&dnet_nat, &p->flow);
		return;
	}
	// What the host routes between two uplinks is not ours, and between two ports the member table decides.
	if (p->side == side || has_ipsec(skb))
		return;
	struct translation *t = &p->translation;
	const struct control *control = only_value(&dnet_control);
	if (!control || t->lease.start > control->translate_until || (class_of(h) & ~ECN_MASK) != t->lease.arrival.dscp)
		return;

	sign_lease(&t->lease, skb);
	name_flow(&t->after, skb->ifindex, h);
	t->destination = h->ethernet.destination;
	t->source = h->ethernet.source;
	t->ttl = ttl_of(h);
	t->into_tunnel = side == SIDE_TUNNEL;
	const __u32 addresses = 2 * sizeof(struct address);
	t->address_sum = fold(bpf_csum_diff(p->flow.source.words, addresses, t->after.source.words, addresses, 0));
	t->port_sum = fold(bpf_csum_diff(&p->flow.ports, sizeof h->ports, &t->after.ports, sizeof h->ports, 0));
	const struct translation *old = bpf_map_lookup_elem(&dnet_nat, &p->flow);
	if (old) {
		t->progress = old->progress;
	} else {
		t->progress = (struct progress){};
		note_progress(&t->progress, h);
	}
	if (!bpf_map_update_elem(&dnet_nat, &p->flow, t, BPF_ANY))
		expect_answers(p);
}
