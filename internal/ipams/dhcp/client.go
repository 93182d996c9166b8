package dhcp

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"github.com/docker/libnetwork/internal/cnm"
)

// Retransmission timeouts, which grow with each attempt (RFC 2131 section 4.1). Some servers probe an address for three
// seconds before they offer it.
var (
	patient = []time.Duration{time.Second, 2 * time.Second, 4 * time.Second, 8 * time.Second}
	brief   = []time.Duration{time.Second, 2 * time.Second}
)

const (
	// probeTime is how long to wait for a reply to an ARP probe. A reply means that another machine already uses the
	// address. This wait delays each new lease.
	probeTime = 150 * time.Millisecond
	// maxDeclined is how many offered addresses the client declines as already in use before it gives up.
	maxDeclined = 3
)

// client is the state of one DHCP transaction, which acquires, renews or releases one lease.
type client struct {
	socket      cnm.ClientSocket
	lease       cnm.Lease
	transaction dhcpv4.TransactionID
	began       time.Time
	linkMTU     int
}

func (m *IPAM) open(ctx context.Context, lease cnm.Lease) (*client, error) {
	c := &client{lease: lease, began: time.Now()}
	if _, err := rand.Read(c.transaction[:]); err != nil {
		return nil, err
	}
	var err error
	c.socket, err = m.sockets.DHCP(ctx, lease.Segment.Link, binary.BigEndian.Uint32(c.transaction[:]))
	if err == nil {
		c.linkMTU = c.socket.MTU()
	}
	return c, err
}

// Lease implements cnm.Lender. If the given lease names a DHCP server, Lease renews it. Otherwise it acquires a new
// lease. It also acquires a new one if the renewal gets no answer and the lease is past its rebinding time.
func (m *IPAM) Lease(ctx context.Context, lease cnm.Lease) (cnm.Lease, error) {
	c, err := m.open(ctx, lease)
	if err != nil {
		return cnm.Lease{}, err
	}
	defer c.socket.Close() //nolint:errcheck // the answer is there
	if lease.Server.IsValid() {
		rebinding := !lease.Rebind.IsZero() && !time.Now().Before(lease.Rebind)
		again, err := c.renew(ctx, rebinding)
		// Fall through and acquire a new lease only if the renewal timed out and the lease is past its rebinding time
		// (T2). A server that has lost its records never answers a renewal (RFC 2131 section 4.3.2).
		if !errors.Is(err, cnm.Timeout) || !rebinding {
			return again, err
		}
	}
	return c.acquire(ctx)
}

// renew extends the lease. Unless rebinding is set, only a reply from the server that granted the lease is accepted
// (RFC 2131 section 4.4.5).
func (c *client) renew(ctx context.Context, rebinding bool) (cnm.Lease, error) {
	address, from := c.lease.Address.Addr(), c.lease.Server
	if rebinding {
		from = netip.Addr{}
	} else if c.lease.Due(time.Now()) {
		if lease, err := c.renewByUnicast(ctx); !errors.Is(err, cnm.Timeout) {
			return lease, err
		}
	}
	// Request the address as a rebooted client would, because the server answers such a request by broadcast. A unicast
	// reply would go to the container's address. The container may have exited, or its bridge may hide the reply from
	// the host.
	return c.request(ctx, cnm.ClientMessage{}, address, from, brief, wanted(address))
}

func (c *client) renewByUnicast(ctx context.Context) (cnm.Lease, error) {
	address, hop := c.lease.Address.Addr(), c.lease.Server
	if !c.lease.Address.Contains(hop) {
		hop = c.lease.Gateway
	}
	if !hop.IsValid() {
		return cnm.Lease{}, cnm.Timeout
	}
	mac, err := c.socket.Probe(ctx, hop, probeTime)
	if err != nil || mac.IsZero() {
		return cnm.Lease{}, cmp.Or(err, error(cnm.Timeout))
	}
	to := cnm.ClientMessage{Source: address, Server: c.lease.Server, NextHop: mac}
	return c.request(ctx, to, address, c.lease.Server, brief[:1], dhcpv4.WithClientIP(address.AsSlice()), dhcpv4.WithBroadcast(false))
}

// acquire gets a new lease, and declines addresses that another machine has (RFC 2131 section 3.1).
func (c *client) acquire(ctx context.Context) (cnm.Lease, error) {
	want, held := c.lease.Address.Addr(), c.lease.Server.IsValid()
	for declined := 1; ; declined++ {
		offer, err := c.discover(ctx, want, !held)
		if err != nil {
			return cnm.Lease{}, err
		}
		address := offer.Address.Addr()
		lease, err := c.request(ctx, cnm.ClientMessage{}, address, offer.Server, patient, wanted(address), server(offer.Server))
		if err != nil || (held && address == want) {
			return lease, err
		}
		holder, err := c.socket.Probe(ctx, address, probeTime)
		if err != nil || holder.IsZero() || holder == cmp.Or(c.lease.MAC, c.socket.MAC()) {
			return lease, err
		}
		message, err := c.message(dhcpv4.MessageTypeDecline, wanted(address), server(offer.Server))
		if err == nil {
			err = c.send(message, cnm.ClientMessage{})
		}
		if err != nil {
			return cnm.Lease{}, err
		}
		if declined == maxDeclined || address == want {
			return cnm.Lease{}, cnm.E("", cnm.Exists, fmt.Errorf("address %s of DHCP server %s: in use by %s; remove it from the server's range", address, offer.Server, holder))
		}
	}
}

// Return implements cnm.Lender. It gives the leased address back. It broadcasts the DHCPRELEASE and names the server in
// it, because that server may be behind a relay that the host does not know.
func (m *IPAM) Return(ctx context.Context, lease cnm.Lease) error {
	if !lease.Server.IsValid() {
		return nil
	}
	c, err := m.open(ctx, lease)
	if err != nil {
		return err
	}
	defer c.socket.Close() //nolint:errcheck // nothing is to be read
	message, err := c.message(dhcpv4.MessageTypeRelease, dhcpv4.WithClientIP(lease.Address.Addr().AsSlice()), server(lease.Server))
	if err != nil {
		return err
	}
	message.SetUnicast()
	return c.send(message, cnm.ClientMessage{Source: lease.Address.Addr()})
}

func server(address netip.Addr) dhcpv4.Modifier {
	return dhcpv4.WithOption(dhcpv4.OptServerIdentifier(address.AsSlice()))
}

func wanted(address netip.Addr) dhcpv4.Modifier {
	return dhcpv4.WithOption(dhcpv4.OptRequestedIPAddress(address.AsSlice()))
}

// message builds a DHCP message with the client's identity. The message asks for a broadcast reply, for two reasons: no
// link has the leased address yet, and endpoints that share a MAC address could not tell unicast replies apart.
func (c *client) message(kind dhcpv4.MessageType, with ...dhcpv4.Modifier) (*dhcpv4.DHCPv4, error) {
	mac := cmp.Or(c.lease.MAC, c.socket.MAC())
	out, err := dhcpv4.New(append([]dhcpv4.Modifier{
		dhcpv4.WithMessageType(kind), dhcpv4.WithTransactionID(c.transaction), dhcpv4.WithHwAddr(mac[:]), dhcpv4.WithBroadcast(true),
		dhcpv4.WithOption(dhcpv4.OptClientIdentifier(append([]byte{0}, c.lease.ClientID...))),
	}, with...)...)
	if err != nil {
		return nil, cnm.E("message to DHCP servers", cnm.Internal, err)
	}
	if kind != dhcpv4.MessageTypeRelease && kind != dhcpv4.MessageTypeDecline {
		out.UpdateOption(dhcpv4.OptParameterRequestList(dhcpv4.OptionSubnetMask, dhcpv4.OptionClasslessStaticRoute, dhcpv4.OptionRouter, dhcpv4.OptionInterfaceMTU))
	}
	// Send the host name in a DHCPDECLINE too. Otherwise, if the declined address is reserved for that name, dnsmasq
	// offers it again.
	if kind != dhcpv4.MessageTypeRelease && c.lease.HostName != "" {
		out.UpdateOption(dhcpv4.OptHostName(c.lease.HostName))
	}
	return out, nil
}

// send sends a DHCP message. The envelope parameter gives the source and destination addresses.
func (c *client) send(message *dhcpv4.DHCPv4, envelope cnm.ClientMessage) error {
	message.NumSeconds = uint16(min(time.Since(c.began)/time.Second, 1<<16-1))
	envelope.Data, envelope.MAC = message.ToBytes(), c.lease.MAC
	return c.socket.Send(envelope)
}

// exchange sends a message and passes each reply to the take callback, until the callback returns true or an error. The
// waits slice holds one timeout per transmission; the message is sent again whenever one expires.
func (c *client) exchange(ctx context.Context, message *dhcpv4.DHCPv4, envelope cnm.ClientMessage, waits []time.Duration, take func(*dhcpv4.DHCPv4) (done bool, err error)) error {
	for _, wait := range waits {
		if err := c.send(message, envelope); err != nil {
			return err
		}
		for until := time.Now().Add(wait); ; {
			data, err := c.socket.Receive(ctx, until)
			if errors.Is(err, cnm.Timeout) {
				break
			}
			if err != nil {
				return err
			}
			answer, err := dhcpv4.FromBytes(data)
			if err != nil || answer.TransactionID != c.transaction || !bytes.Equal(answer.ClientHWAddr, message.ClientHWAddr) {
				continue // malformed, or for another client
			}
			if done, err := take(answer); done || err != nil {
				return err
			}
		}
	}
	return cnm.E("", cnm.Timeout, fmt.Errorf("no DHCP server on link %q has answered for %s", c.lease.Segment.Link, time.Since(c.began).Round(time.Second)))
}

// discover sends a DHCPDISCOVER and returns the first acceptable offer. If "want" is a valid address, discover asks for
// that address. If "only" is true as well, discover rejects offers of any other address.
func (c *client) discover(ctx context.Context, want netip.Addr, only bool) (offer cnm.Lease, err error) {
	var with []dhcpv4.Modifier
	if want.IsValid() {
		with = append(with, wanted(want))
	}
	message, err := c.message(dhcpv4.MessageTypeDiscover, with...)
	if err != nil {
		return offer, err
	}
	var other netip.Addr
	err = c.exchange(ctx, message, cnm.ClientMessage{}, patient, func(answer *dhcpv4.DHCPv4) (bool, error) {
		if answer.MessageType() != dhcpv4.MessageTypeOffer {
			return false, nil
		}
		if offer, err = c.granted(answer); err != nil {
			return false, nil //nolint:nilerr // another server may make sense
		}
		offered := offer.Address.Addr()
		if !only || !want.IsValid() || offered == want {
			return true, nil
		}
		if offered != other { // keep waiting, because another server may still offer the wanted address
			other = offered
			return false, nil
		}
		return false, cnm.E("", cnm.Exists, fmt.Errorf("address %s: DHCP server %s offers %s instead; choose a free address of its range, or none", want, offer.Server, other))
	})
	return offer, err
}

// request sends a DHCPREQUEST for an address. If the from parameter is a valid address, only replies from the server at
// that address are accepted.
func (c *client) request(ctx context.Context, envelope cnm.ClientMessage, address, from netip.Addr, waits []time.Duration, with ...dhcpv4.Modifier) (lease cnm.Lease, err error) {
	message, err := c.message(dhcpv4.MessageTypeRequest, with...)
	if err != nil {
		return lease, err
	}
	err = c.exchange(ctx, message, envelope, waits, func(answer *dhcpv4.DHCPv4) (bool, error) {
		by, _ := netip.AddrFromSlice(answer.ServerIdentifier().To4())
		if from.IsValid() && by != from {
			return false, nil
		}
		switch answer.MessageType() {
		case dhcpv4.MessageTypeNak:
			return false, cnm.E("", cnm.Forbidden, fmt.Errorf("address %s: DHCP server %s refuses it: %.100q", address, by, answer.Message()))
		case dhcpv4.MessageTypeAck:
			lease, err = c.granted(answer)
			return err == nil && lease.Address.Addr() == address, nil
		}
		return false, nil
	})
	return lease, err
}
