package scenario

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/scenario/model"
)

func destinations(p model.Policy) (out []string) {
	for _, d := range p.Allow {
		targets := []string{d.To}
		if ranges[d.To] != nil {
			targets = ranges[d.To]
		}
		for _, target := range targets {
			out = append(out, strings.TrimSuffix(target+":"+d.Ports, ":"))
		}
	}
	if out == nil {
		return []string{"none"}
	}
	return out
}

func (l *lab) createEgress(p model.Policy) error {
	command := slices.Concat([]string{"policy", "create", p.Name + "." + p.Network, "--egress", fmt.Sprint("--audit=", p.Audit)}, flags("--allow", destinations(p)...))
	if p.App != "" {
		command = append(command, "--for", "app="+p.App)
	}
	return l.host(p.Host).dnet(command...)
}

func declareEgress(into object, p model.Policy) {
	into["allow"], into["audit"] = destinations(p), p.Audit
	if p.App != "" {
		into["for"] = "app=" + p.App
	}
}

func (l *lab) inRouter(do func() error) error {
	return kerneltest.Do(l.router.Namespace(), do)
}

// serveUpstream starts the router's DNS server. OutsideName is an alias for the Stranger, and the names in example.net are the Office.
func (l *lab) serveUpstream() error {
	if !l.hosts[0].Upstream {
		return nil
	}
	const edge = "edge.cdn.test."
	handler := func(w dns.ResponseWriter, query *dns.Msg) {
		q, reply, owner := query.Question[0], new(dns.Msg).SetReply(query), model.Office
		header := dns.RR_Header{Name: q.Name, Rrtype: dns.TypeCNAME, Class: dns.ClassINET, Ttl: 1}
		reply.RecursionAvailable = true
		if q.Name == model.OutsideName+"." {
			reply.Answer = []dns.RR{&dns.CNAME{Hdr: header, Target: edge}}
			header.Name, owner = edge, model.Stranger
		}
		switch header.Rrtype = q.Qtype; {
		case header.Name != edge && !strings.HasSuffix(q.Name, ".example.net."):
			reply.Rcode = dns.RcodeNameError
		case q.Qtype == dns.TypeA:
			reply.Answer = append(reply.Answer, &dns.A{Hdr: header, A: outsideAddress(owner, false).AsSlice()})
		case q.Qtype == dns.TypeAAAA:
			reply.Answer = append(reply.Answer, &dns.AAAA{Hdr: header, AAAA: outsideAddress(owner, true).AsSlice()})
		}
		_ = w.WriteMsg(reply)
	}
	return l.inRouter(func() error {
		packets, err := net.ListenPacket("udp", ":53")
		if err == nil {
			l.upstream = packets
			go func() { _ = (&dns.Server{PacketConn: packets, Handler: dns.HandlerFunc(handler)}).ActivateAndServe() }()
		}
		return err
	})
}

// checkOutsideName resolves the name of a probe that has one, which may open its address.
func (l *lab) checkOutsideName(r route) error {
	want := l.expected[r.Probe]
	if r.Path != model.Named || (!want.Resolves && !want.Refused) {
		return nil
	}
	return l.converge(r.Probe, names, func(timeout time.Duration) error {
		got, err := l.lookup(r, timeout)
		if slices.Contains(got, r.to.Addr()) != want.Resolves {
			return errors.Join(fmt.Errorf("got %q; want it to resolve: %t", got, want.Resolves), err)
		}
		return nil
	})
}

// TestWrittenEgress has what the fixed seeds lack: egress policies across hosts, by a file, and through a reboot.
func TestWrittenEgress(t *testing.T) {
	kerneltest.NeedLong(t)
	t.Parallel()
	dual := clearNet
	dual.IPv6 = true
	policy := model.Policy{Name: "out", Network: "shop", Host: 1, App: "client", Egress: true, Allow: []model.Destination{{To: model.Wildcard, Ports: "80/tcp"}, {To: "service:web"}}}
	plain := func(name string, host int) model.Start {
		return model.Start{Container: model.Container{Name: name, Host: host}, Endpoints: []model.Endpoint{{Container: name, Network: "shop", App: name}}}
	}
	o := newOptions(t)
	o.only = func(p model.Probe) bool { return p.From.Container == "client" && p.IPv6 == p.UDP && p.Host != 2 }
	playWritten(t, []model.Host{{Upstream: true}, {Upstream: true, IPTables: true, BridgeNetfilter: true}}, []model.Step{
		model.Apply{File: "file", Host: 1, Objects: []model.Step{dual, web, policy}}, backend("a", 1), plain("other", 1), plain("client", 2), model.Reboot{Host: 2},
	}, o)
}
