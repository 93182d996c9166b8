package membership

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/durable"
)

// blockedFile is the name of an empty marker file. It exists while UDP from this host does not reach the addresses and
// ports that the other hosts advertise.
const blockedFile = "udp-blocked"

// Translated reports whether the host is behind 1:1 NAT: other hosts reach it at an address that none of its interfaces
// has.
func (h *Host) Translated() bool { return h.Local.IsValid() && !h.NAT }

// LinkAddress returns the last recorded IP address of the host's network interface. That is h.Local for a host behind
// NAT, and h.Address otherwise.
func (h *Host) LinkAddress() netip.Addr { return cmp.Or(h.Local, h.Address) }

// LoopbackAddress returns where the servers of a host with Host.Loopback listen.
func LoopbackAddress() netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, 1}) }

// ListenAddress returns where the host's servers listen.
func (h *Host) ListenAddress() netip.Addr {
	if h.Loopback {
		return LoopbackAddress()
	}
	if h.Translated() {
		return netip.IPv4Unspecified()
	}
	return h.Address
}

// Resolve returns the IP address of the network interface with the given name. If there is no such interface, it looks
// the name up in DNS. It prefers IPv4 addresses.
func Resolve(ctx context.Context, name string) (netip.Addr, error) {
	op := fmt.Sprintf("address %q", name)
	var all []netip.Addr
	if link, err := net.InterfaceByName(name); err == nil {
		addresses, err := link.Addrs()
		if err != nil {
			return netip.Addr{}, cnm.E(op, cnm.Internal, err)
		}
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				all = append(all, p.Addr())
			}
		}
	} else if all, err = net.DefaultResolver.LookupNetIP(ctx, "ip", name); err != nil {
		return netip.Addr{}, cnm.E(op, cnm.Invalid, fmt.Errorf("want an IP address, an interface of this host, or a DNS name: %w", err))
	}
	var found netip.Addr
	for _, a := range all {
		if a = a.Unmap(); CheckAddress(a) == nil && (!found.IsValid() || (a.Is4() && found.Is6())) {
			found = a
		}
	}
	if !found.IsValid() {
		return found, cnm.E(op, cnm.Invalid, errors.New("it has no IP address that other hosts can reach"))
	}
	return found, nil
}

// placeholderAddress returns the address to put in the certificate of a host that accepts no inbound connections. The
// result is in an unrouted unique local prefix (RFC 4193). The host's real addresses cannot be used, because they are
// not unique. Its private address may also belong to a host at another site, or to an etcd member. Its public address
// may be shared with other hosts.
func placeholderAddress(k *joinRequest, from string) netip.Addr {
	source, _ := netip.ParseAddrPort(from)
	address, sum := netip.MustParseAddr("fd48:abaf:7439::").As16(), sha256.Sum256(fmt.Append(nil, k.ID, k.Address, source.Addr()))
	copy(address[6:], sum[:])
	return netip.AddrFrom16(address)
}

// ReachKey returns the private key that authenticates this host in NAT traversal; see cluster.Reach.Key. The key is
// derived from the host's TLS private key, which stays the same when the certificate is renewed.
func (f Directory) ReachKey() (cluster.PrivateKey, error) {
	key, err := os.ReadFile(f.KeyFile())
	if err != nil {
		return cluster.PrivateKey{}, cnm.E("key of this host", cnm.Forbidden, err)
	}
	return sha256.Sum256(append([]byte("dnet reach key\n"), key...)), nil
}

// Blocked reports whether UDP to the other hosts is blocked, as last stored by SetBlocked.
func (f Directory) Blocked() bool {
	_, err := os.Stat(f.file(blockedFile))
	return err == nil
}

// SetBlocked stores whether UDP to the other hosts is blocked.
func (f Directory) SetBlocked(blocked bool) error {
	if blocked {
		return f.write(blockedFile, nil)
	}
	if err := durable.Remove(f.file(blockedFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
