package netstate

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// ChannelOwner is the Part.Owner of all IPsec channels. A channel has no network as its owner, because several networks
// share the channel and the kernel cannot store an owner with an SA.
//
// Shared parent links have owners of the form "parent/<link>". ChannelOwner cannot collide with those, because link
// names cannot contain a colon.
const ChannelOwner = "parent/:channels"

// SAPair is the IPsec state that encrypts VXLAN traffic between this host and another: ESP in transport mode (RFC
// 4303) with AES-GCM (RFC 4106). It applies only to tunnels with Tunnel.Channel set; other traffic between the hosts is
// unaffected.
type SAPair struct {
	// Local is this host's IPv4 address, and Remote the other host's.
	Local  netip.Addr `json:"local"`
	Remote netip.Addr `json:"remote"`
	// Port is the VXLAN UDP port.
	Port uint16 `json:"port"`
	// Sends is the outbound security association.
	Sends Association `json:"sends"`
	// Takes are the inbound security associations, sorted by SPI.
	Takes []Association `json:"takes"`
}

// Association is an IPsec security association (SA) for one direction of a Channel.
type Association struct {
	// SPI is the security parameters index, by which the receiver finds the key (RFC 4303 section 2.1).
	SPI uint32 `json:"spi"`
	// Key is the AES key followed by 4 bytes of salt (RFC 4106 section 8.1).
	Key Secret `json:"-"`
}

// Secret holds key material that must not appear in logs or errors.
type Secret string

// String returns only the secret's length.
func (s Secret) String() string { return fmt.Sprintf("%d secret bytes", len(s)) }

// hidden reports whether the kernel redacted the key to zeros, as it does in lockdown mode (kernel_lockdown(7)).
func (s Secret) hidden() bool { return strings.Trim(string(s), "\x00") == "" && s != "" }

// Same reports whether two associations are equal. A key that the kernel redacted matches any key of the same length.
func (a Association) Same(b Association) bool {
	redacted := len(a.Key) == len(b.Key) && (a.Key.hidden() || b.Key.hidden())
	return a.SPI == b.SPI && (a.Key == b.Key || redacted)
}

// same reports whether c and o are equivalent, so that no kernel change is needed.
func (c SAPair) same(o SAPair) bool {
	return c.Local == o.Local && c.Remote == o.Remote && c.Port == o.Port && c.Sends.Same(o.Sends) && slices.EqualFunc(c.Takes, o.Takes, Association.Same)
}

func (SAPair) object() {}

// String returns the channel as "channel LOCAL to REMOTE port PORT spi SPI takes SPI,...", with numbers in base 16.
func (c SAPair) String() string {
	takes := make([]string, len(c.Takes))
	for i, a := range c.Takes {
		takes[i] = fmt.Sprintf("%08x", a.SPI)
	}
	return fmt.Sprintf("channel %s to %s port %d spi %08x takes %s", c.Local, c.Remote, c.Port, c.Sends.SPI, strings.Join(takes, ","))
}
