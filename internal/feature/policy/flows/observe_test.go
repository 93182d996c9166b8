package flows

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/attach"
	"github.com/docker/libnetwork/internal/feature/policy/egress"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
)

// portLog is a packet log that lists the ports which it was asked to remember.
type portLog struct {
	sys.PacketLog
	ports []string
}

func (l *portLog) RememberPort(name string) { l.ports = append(l.ports, name) }

func (l *portLog) Read(context.Context, func([]netstate.LoggedPacket, uint64), func(error)) (func(), error) {
	l.ports = nil // a new reader knows no port
	return func() {}, nil
}

func TestLatePacketsBelongToTheFormerHolderOfAnAddress(t *testing.T) {
	log, drivers := slog.New(slog.DiscardHandler), &providers.Set{Drivers: map[string]cnm.Driver{"": bridged{}}}
	records, packets := core.New(nil, nil, log), new(portLog)
	f := New(Options{Core: records, Log: packets, Attach: attach.New(nil, nil, drivers, attach.Paths{}, log), Egress: egress.New(egress.Options{Core: records, Log: log})})
	records.Learn(&cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: &cnm.Network{ID: "net", Name: "net"}}}})

	job, db, outside := netip.MustParseAddrPort("10.0.0.2:1"), netip.MustParseAddrPort("10.0.0.3:2"), netip.MustParseAddrPort("192.0.2.1:3")
	start := func(name string, at netip.AddrPort) {
		records.Learn(&cnm.Change{
			Sandboxes: []cnm.Pair[cnm.Sandbox]{{Is: &cnm.Sandbox{ID: name, ContainerID: name}}},
			Endpoints: []cnm.Pair[cnm.Endpoint]{{Is: &cnm.Endpoint{ID: name, Name: name, NetworkID: "net", SandboxID: name, IPv4: netip.PrefixFrom(at.Addr(), 24)}}},
		})
	}
	start("db", db)
	start("old", job)
	if err := f.setReading(t.Context(), true); err != nil {
		t.Fatal(err)
	}

	was := records.View()
	records.Learn(&cnm.Change{Sandboxes: []cnm.Pair[cnm.Sandbox]{{Was: was.Sandbox("old")}}, Endpoints: []cnm.Pair[cnm.Endpoint]{{Was: was.Endpoint("old")}}})
	start("new", job)
	f.directory.update(records.View(), []string{"old", "new"})
	if slices.Sort(packets.ports); !slices.Equal(packets.ports, []string{"db", "new", "old"}) {
		t.Errorf("the reader remembers the ports %q, want all three", packets.ports)
	}

	f.directory.notePort(netstate.LoggedPacket{In: "old", Protocol: netstate.UDP, From: job, To: outside})
	f.deliver([]netstate.LoggedPacket{
		{Reason: netstate.LogReceived, In: "old", Out: "db", Protocol: netstate.TCP, From: job, To: db},
		{Reason: netstate.LogSent, In: "db", Out: "old", Protocol: netstate.TCP, From: db, To: job},
		{Reason: netstate.LogInboundDrop, In: "db", Out: "old", Protocol: netstate.UDP, From: db, To: job},
		{Reason: netstate.LogEgressDrop, Protocol: netstate.UDP, From: job, To: outside},
		{Reason: netstate.LogEgressDrop, Protocol: netstate.TCP, From: job, To: outside},
		{Reason: netstate.LogReceived, In: "new", Out: "db", Protocol: netstate.TCP, From: job, To: db},
	}, 0)

	var got []string
	found, _ := f.Flows(Filter{}, 0)
	for _, flow := range found {
		got = append(got, fmt.Sprint(flow.From.Name(), ">", flow.To.Name(), " ", flow.Protocol))
	}
	if want := []string{"old>db tcp", "db>old tcp", "db>old udp", "old> udp", "new> tcp", "new>db tcp"}; !slices.Equal(got, want) {
		t.Errorf("the flows are %q, want %q", got, want)
	}
}
