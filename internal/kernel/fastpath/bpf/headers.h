// The packet headers that the programs read. They have no bit fields, so one definition serves both byte orders.
#pragma once

#include <stdbool.h>

#include <linux/bpf.h>
#include <linux/pkt_cls.h>

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

// NEXT leaves a packet to further filters, and then to the kernel: the full path.
#define NEXT TC_ACT_UNSPEC

#define ETHERTYPE_IPV4 bpf_htons(0x0800)
#define ETHERTYPE_IPV6 bpf_htons(0x86dd)

enum { PROTOCOL_TCP = 6, PROTOCOL_UDP = 17 };
enum { TCP_FIN = 0x01, TCP_SYN = 0x02, TCP_RST = 0x04, TCP_ACK = 0x10 };
enum { ECN_MASK = 3, ECN_ECT0 = 2, ECN_CE = 3 }; // RFC 3168 section 5

struct mac {
	__u16 words[3];
};

// An IPv4 address fills the first word, and the others are zero.
struct address {
	__be32 words[4];
};

struct ethernet {
	struct mac destination, source;
	__be16 type;
};

struct ipv4 { // RFC 791
	__u8 version_and_length, tos;
	__be16 length, id, fragment;
	__u8 ttl, protocol;
	__u16 checksum;
	__be32 source, destination;
};

struct ipv6 { // RFC 8200
	__be32 class_and_label;
	__be16 length;
	__u8 protocol, hop_limit;
	struct address source, destination;
};

struct tcp { // RFC 9293
	__be32 ports, sequence, acknowledgement;
	__u8 offset, flags;
	__be16 window;
	__u16 checksum;
	__be16 urgent;
};

struct udp { // RFC 768
	__be16 source, destination, length;
	__u16 checksum;
};

struct vxlan { // RFC 7348 section 5
	struct udp udp;
	__be32 flags, id;
};

// A copy of a packet's headers. Reading them in place would need bpf_skb_pull_data for headers in paged memory, which
// reallocates the headers of every TCP segment.
struct headers {
	__u16 alignment;
	struct ethernet ethernet;
	union {
		struct ipv4 v4;
		struct ipv6 v6;
	};
	union {
		__be32 ports;
		struct tcp tcp;
		struct vxlan vxlan;
	};
	__u32 protocol; // PROTOCOL_TCP or PROTOCOL_UDP
} __attribute__((aligned(8)));

static __always_inline bool is_ipv6(const struct headers *h) { return h->ethernet.type == ETHERTYPE_IPV6; }

static __always_inline __u16 family_of(const struct headers *h) { return is_ipv6(h) ? 6 : 4; }

static __always_inline __u32 ip_header_size(const struct headers *h) { return is_ipv6(h) ? sizeof h->v6 : sizeof h->v4; }

static __always_inline __u8 ttl_of(const struct headers *h) { return is_ipv6(h) ? h->v6.hop_limit : h->v4.ttl; }

// class_of returns the DSCP and ECN bits.
static __always_inline __u8 class_of(const struct headers *h)
{
	return is_ipv6(h) ? bpf_ntohl(h->v6.class_and_label) >> 20 : h->v4.tos;
}

static __always_inline void copy_source(struct address *to, const struct headers *h)
{
	*to = is_ipv6(h) ? h->v6.source : (struct address){{h->v4.source}};
}

static __always_inline void copy_destination(struct address *to, const struct headers *h)
{
	*to = is_ipv6(h) ? h->v6.destination : (struct address){{h->v4.destination}};
}

static __always_inline __be32 swap_ports(__be32 ports) { return ports << 16 | ports >> 16; }

// read_packet reads the IP header at offset and the TCP or UDP header behind it. h->ethernet.type must be set. It
// reports false for other protocols, IPv4 options, fragments and IPv6 extension headers.
static __always_inline bool read_packet(struct __sk_buff *skb, __u32 offset, struct headers *h)
{
	enum { PLAIN_IPV4 = 0x45, MORE_FRAGMENTS_AND_OFFSET = 0x3fff };

	if (h->ethernet.type == ETHERTYPE_IPV4) {
		if (bpf_skb_load_bytes(skb, offset, &h->v4, sizeof h->v4))
			return false;
		if (h->v4.version_and_length != PLAIN_IPV4 || h->v4.fragment & bpf_htons(MORE_FRAGMENTS_AND_OFFSET))
			return false;
		h->protocol = h->v4.protocol;
		offset += sizeof h->v4;
	} else if (h->ethernet.type == ETHERTYPE_IPV6) {
		if (bpf_skb_load_bytes(skb, offset, &h->v6, sizeof h->v6) || bpf_ntohl(h->v6.class_and_label) >> 28 != 6)
			return false;
		h->protocol = h->v6.protocol;
		offset += sizeof h->v6;
	} else {
		return false;
	}
	if (h->protocol == PROTOCOL_TCP)
		return !bpf_skb_load_bytes(skb, offset, &h->tcp, sizeof h->tcp);
	return h->protocol == PROTOCOL_UDP && !bpf_skb_load_bytes(skb, offset, &h->vxlan.udp, sizeof h->vxlan.udp);
}

// read_frame reads the Ethernet frame at offset, as read_packet does. It reports false for frames with a VLAN tag.
static __always_inline bool read_frame(struct __sk_buff *skb, __u32 offset, struct headers *h)
{
	if (skb->vlan_present || bpf_skb_load_bytes(skb, offset, &h->ethernet, sizeof h->ethernet))
		return false;
	return read_packet(skb, offset + sizeof h->ethernet, h);
}
