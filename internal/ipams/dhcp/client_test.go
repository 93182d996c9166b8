package dhcp

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// segment has the machines that answer, each by what it makes of a message.
type segment struct {
	machines []func(asked *dhcpv4.DHCPv4) []byte
	sent     []*dhcpv4.DHCPv4
	answers  chan []byte
	// holders answer ARP.
	holders  map[string]netstate.MAC
	unicasts []cnm.ClientMessage
}

func (s *segment) DHCP(_ context.Context, link string, transaction uint32) (cnm.ClientSocket, error) {
	s.answers = make(chan []byte, 100)
	return s, nil
}

func (s *segment) MAC() netstate.MAC { return netstate.MAC{2, 0, 0, 0, 0, 1} }
func (s *segment) Close() error      { return nil }

func (s *segment) MTU() int { return 1500 }

func (s *segment) Probe(_ context.Context, address netip.Addr, _ time.Duration) (netstate.MAC, error) {
	return s.holders[address.String()], nil
}

func (s *segment) Send(m cnm.ClientMessage) error {
	message, err := dhcpv4.FromBytes(m.Data)
	if err != nil {
		return err
	}
	s.sent = append(s.sent, message)
	if m.Server.IsValid() {
		s.unicasts = append(s.unicasts, m)
	}
	for _, machine := range s.machines {
		if answer := machine(message); answer != nil {
			s.answers <- answer
		}
	}
	return nil
}

func (s *segment) Receive(ctx context.Context, until time.Time) ([]byte, error) {
	select {
	case answer := <-s.answers:
		return answer, nil
	case <-time.After(time.Until(until)):
		return nil, cnm.Timeout
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// answering returns a machine that answers as a server does, but for what edit changes.
func answering(address string, edit ...dhcpv4.Modifier) func(*dhcpv4.DHCPv4) []byte {
	return func(asked *dhcpv4.DHCPv4) []byte {
		kind := dhcpv4.MessageTypeOffer
		switch asked.MessageType() {
		case dhcpv4.MessageTypeRequest:
			kind = dhcpv4.MessageTypeAck
		case dhcpv4.MessageTypeRelease, dhcpv4.MessageTypeDecline:
			return nil
		}
		answer, err := dhcpv4.NewReplyFromRequest(asked, append([]dhcpv4.Modifier{
			dhcpv4.WithMessageType(kind), dhcpv4.WithYourIP(net.ParseIP(address)), dhcpv4.WithServerIP(net.ParseIP("192.0.2.1")),
			dhcpv4.WithOption(dhcpv4.OptServerIdentifier(net.ParseIP("192.0.2.1"))), dhcpv4.WithNetmask(net.CIDRMask(24, 32)),
			dhcpv4.WithRouter(net.ParseIP("192.0.2.1")), dhcpv4.WithLeaseTime(3600),
		}, edit...)...)
		if err != nil {
			panic(err)
		}
		return answer.ToBytes()
	}
}

func by(server string) dhcpv4.Modifier {
	return dhcpv4.WithOption(dhcpv4.OptServerIdentifier(net.ParseIP(server)))
}

// refusing answers requests with a refusal, in the name of a server.
func refusing(server string) func(*dhcpv4.DHCPv4) []byte {
	return func(asked *dhcpv4.DHCPv4) []byte {
		if asked.MessageType() != dhcpv4.MessageTypeRequest {
			return nil
		}
		return answering("0.0.0.0", dhcpv4.WithMessageType(dhcpv4.MessageTypeNak), by(server))(asked)
	}
}

var (
	fresh = cnm.Lease{Segment: cnm.Segment{Link: "eth0"}, ClientID: "lan/web", HostName: "web", MAC: netstate.MAC{2, 0, 0, 0, 0, 9}}
	had   = cnm.Lease{
		Segment: fresh.Segment, ClientID: fresh.ClientID, MAC: fresh.MAC, Address: netip.MustParsePrefix("192.0.2.50/24"), Server: netip.MustParseAddr("192.0.2.1"),
		Rebind: time.Unix(1<<40, 0),
	}
)

// TestNeighbours: what others on the segment say changes nothing, or the address only.
func TestNeighbours(t *testing.T) {
	otherTransaction := func(m *dhcpv4.DHCPv4) { m.TransactionID[0]++ }
	otherClient := func(m *dhcpv4.DHCPv4) { m.ClientHWAddr = net.HardwareAddr{2, 0, 0, 0, 0, 8} }
	good := answering("192.0.2.50")
	for name, test := range map[string]struct {
		lease    cnm.Lease
		machines []func(*dhcpv4.DHCPv4) []byte
		want     string // the address, or a part of the error
	}{
		"a new lease":                      {fresh, []func(*dhcpv4.DHCPv4) []byte{good}, "192.0.2.50/24"},
		"of another transaction":           {fresh, []func(*dhcpv4.DHCPv4) []byte{answering("192.0.2.66", otherTransaction), good}, "192.0.2.50/24"},
		"for another client":               {fresh, []func(*dhcpv4.DHCPv4) []byte{answering("192.0.2.66", otherClient), good}, "192.0.2.50/24"},
		"no machine's address":             {fresh, []func(*dhcpv4.DHCPv4) []byte{answering("224.0.0.1"), answering("127.0.0.1"), answering("0.0.0.0"), good}, "192.0.2.50/24"},
		"no mask":                          {fresh, []func(*dhcpv4.DHCPv4) []byte{answering("192.0.2.66", dhcpv4.WithNetmask(net.CIDRMask(0, 32))), good}, "192.0.2.50/24"},
		"no time":                          {fresh, []func(*dhcpv4.DHCPv4) []byte{answering("192.0.2.66", dhcpv4.WithLeaseTime(0)), good}, "192.0.2.50/24"},
		"no server":                        {fresh, []func(*dhcpv4.DHCPv4) []byte{answering("192.0.2.66", by("0.0.0.0")), good}, "192.0.2.50/24"},
		"noise":                            {fresh, []func(*dhcpv4.DHCPv4) []byte{func(*dhcpv4.DHCPv4) []byte { return []byte("noise") }, good}, "192.0.2.50/24"},
		"refused by one who was not asked": {fresh, []func(*dhcpv4.DHCPv4) []byte{refusing("192.0.2.9"), good}, "192.0.2.50/24"},
		"refused":                          {fresh, []func(*dhcpv4.DHCPv4) []byte{refusing("192.0.2.1"), good}, "refuses it"},
		"silence":                          {fresh, nil, "no DHCP server on link \"eth0\" has answered for 15s"},
		"prolonged":                        {had, []func(*dhcpv4.DHCPv4) []byte{good}, "192.0.2.50/24"},
		"refused by another before T2":     {had, []func(*dhcpv4.DHCPv4) []byte{refusing("192.0.2.9"), good}, "192.0.2.50/24"},
		"prolonged with another":           {had, []func(*dhcpv4.DHCPv4) []byte{answering("192.0.2.66")}, "has answered for 3s"},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				s := &segment{machines: test.machines}
				lease, err := New(s).Lease(t.Context(), test.lease)
				got := lease.Address.String()
				if err != nil {
					got = err.Error()
				}
				if !strings.Contains(got, test.want) {
					t.Errorf("got %s, want %s", got, test.want)
				}
				for _, m := range s.sent {
					if id := m.Options.Get(dhcpv4.OptionClientIdentifier); string(id) != "\x00lan/web" || !m.IsBroadcast() || m.ClientHWAddr.String() != fresh.MAC.String() {
						t.Errorf("sent %s", m.Summary())
					}
				}
			})
		})
	}
}

// TestLostRecords: a server that does not know a lease any more is silent, and is asked for the same address anew before the
// lease ends.
func TestLostRecords(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		late := had
		late.Rebind = time.Now()
		good := answering("192.0.2.50")
		s := &segment{machines: []func(*dhcpv4.DHCPv4) []byte{func(asked *dhcpv4.DHCPv4) []byte {
			if (asked.MessageType() == dhcpv4.MessageTypeRequest && asked.ServerIdentifier() == nil) || !asked.RequestedIPAddress().Equal(net.ParseIP("192.0.2.50")) {
				return nil
			}
			return good(asked)
		}}}
		if lease, err := New(s).Lease(t.Context(), late); err != nil || lease.Address != had.Address || !lease.End.After(time.Now()) {
			t.Errorf("got %+v, %v", lease, err)
		}
	})
}

func TestRenewalIsUnicast(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		due, mac := had, netstate.MAC{2, 0, 0, 0, 0, 7}
		due.Renew = time.Now()
		s := &segment{machines: []func(*dhcpv4.DHCPv4) []byte{answering("192.0.2.50")}, holders: map[string]netstate.MAC{"192.0.2.1": mac}}
		if _, err := New(s).Lease(t.Context(), due); err != nil || len(s.sent) != 1 || len(s.unicasts) != 1 {
			t.Fatalf("%d messages, %d unicasts: %v", len(s.sent), len(s.unicasts), err)
		}
		if m, to := s.sent[0], s.unicasts[0]; m.ClientIPAddr.String() != "192.0.2.50" || m.RequestedIPAddress() != nil || m.ServerIdentifier() != nil || to.NextHop != mac || to.Server != had.Server {
			t.Errorf("sent to %s by %s: %s", to.Server, to.NextHop, m.Summary())
		}
	})
}

func TestServerInsistsOnUsedAddress(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		s := &segment{machines: []func(*dhcpv4.DHCPv4) []byte{answering("192.0.2.50")}, holders: map[string]netstate.MAC{"192.0.2.50": {2, 0, 0, 0, 0, 7}}}
		_, err := New(s).Lease(t.Context(), fresh)
		if !errors.Is(err, cnm.Exists) || len(s.sent) != 3*maxDeclined || s.sent[2].MessageType() != dhcpv4.MessageTypeDecline {
			t.Errorf("after %d messages: %v", len(s.sent), err)
		}
	})
}

func TestRefusals(t *testing.T) {
	m, ctx := New(&segment{}), t.Context()
	lan := cnm.Segment{Link: "eth0"}
	subnet := netip.MustParsePrefix("192.0.2.0/24")
	for says, r := range map[string]cnm.PoolRequest{
		"disable IPv6":                          {AddressSpace: Space, Segment: lan, IPv6: true},
		"create a network of local scope":       {Segment: lan},
		"the DHCP server chooses the addresses": {AddressSpace: Space, Segment: lan, Pool: subnet, SubPool: subnet},
		"the network is not on a LAN":           {AddressSpace: Space},
	} {
		if _, err := m.RequestPool(ctx, r); !errors.Is(err, cnm.Invalid) || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want %q", err, says)
		}
	}
	if _, err := m.RequestAddress(ctx, cnm.AddressRequest{PoolID: "lan/192.0.2.0/24"}); !errors.Is(err, cnm.Unsupported) {
		t.Errorf("an address for the host: %v", err)
	}
	if _, err := m.RequestAddress(ctx, cnm.AddressRequest{PoolID: "x", Gateway: true, Address: subnet.Addr()}); !errors.Is(err, cnm.Invalid) {
		t.Errorf("a gateway elsewhere: %v", err)
	}
}

// FuzzAnswers: whatever a neighbour sends in answer, the lease is one that a machine can have, or there is none.
func FuzzAnswers(f *testing.F) {
	asked, err := dhcpv4.New(dhcpv4.WithMessageType(dhcpv4.MessageTypeDiscover))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(answering("192.0.2.50")(asked))
	f.Add(answering("192.0.2.50", dhcpv4.WithLeaseTime(forever))(asked))
	f.Fuzz(func(t *testing.T, data []byte) {
		answer, err := dhcpv4.FromBytes(data)
		if err != nil {
			return
		}
		c := &client{lease: fresh}
		lease, err := c.granted(answer)
		if err != nil {
			return
		}
		if a := lease.Address; !a.IsValid() || a.Bits() == 0 || a.Addr().IsMulticast() || (!lease.End.IsZero() && (lease.Renew.After(lease.End.Add(shortest)) || lease.End.Before(time.Now()))) {
			t.Errorf("lease %+v", lease)
		}
		if lease.Gateway.IsValid() && !lease.Address.Masked().Contains(lease.Gateway) {
			t.Errorf("gateway %s for %s", lease.Gateway, lease.Address)
		}
	})
}
