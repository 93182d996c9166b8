package dns_test

import (
	"net"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// serveNames answers every question for an IPv4 address with 203.0.113.5, from the far
// machine.
func serveNames(t *testing.T, w *fixture.Wire) {
	t.Helper()
	var packets net.PacketConn
	fixture.OK(t, kerneltest.Do(w.Far, func() (err error) {
		packets, err = net.ListenPacket("udp4", fixture.FarIPv4+":53")
		return err
	}))
	server := &dns.Server{PacketConn: packets, Handler: dns.HandlerFunc(func(out dns.ResponseWriter, question *dns.Msg) {
		answer := new(dns.Msg).SetReply(question)
		record, err := dns.NewRR(question.Question[0].Name + " 60 IN A 203.0.113.5")
		if err == nil {
			answer.Answer = append(answer.Answer, record)
		}
		_ = out.WriteMsg(answer)
	})}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.ActivateAndServe() // it ends with the socket
	}()
	t.Cleanup(func() {
		_ = packets.Close()
		<-done
	})
}

// A network on a parent leads to name servers there, unless it is internal; one without a
// parent is.
func TestNamesOutsideOfAParent(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	w := fixture.NewWire(t)
	serveNames(t, w)
	c := w.Open(t)
	ask := func(name, want string, options ...libnetwork.NetworkOption) {
		t.Helper()
		n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", name, "", append(fixture.OnWire("parent=phys0"), options...)...))
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name, libnetwork.OptionDNS(fixture.FarIPv4)))
		fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name)).Join(sb))
		fixture.Ping(t, sb, fixture.Address(n.Endpoints()[0]))
		wantNames(t, sb, dns.TypeA, map[string]string{"outside.example": want, name: fixture.Address(n.Endpoints()[0]).String()})
		fixture.Empty(t, c)
	}
	ask("open", "203.0.113.5")
	ask("inside", "SERVFAIL", libnetwork.NetworkOptionInternalNetwork())
}

func TestNamesWithoutParent(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan, kerneltest.FeatureDummy)
	w := fixture.NewWire(t)
	c := w.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("macvlan", "alone", "", fixture.OnWire()...))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("a", libnetwork.OptionDNS(fixture.FarIPv4)))
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("a")).Join(sb))
	wantNames(t, sb, dns.TypeA, map[string]string{"outside.example": "SERVFAIL", "a": fixture.Address(n.Endpoints()[0]).String()})
	fixture.Empty(t, c)
}
