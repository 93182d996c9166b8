package scenario

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/test/scenario/model"
)

// lookup resolves a probe's name as libc does: by the container's hosts file, and then by its resolv.conf.
func (l *lab) lookup(r route, limit time.Duration) ([]netip.Addr, error) {
	s := l.servers[r.From]
	addresses, err := lookupHosts(s.hosts, r.Query(), r.IPv6)
	if err != nil || len(addresses) > 0 {
		return addresses, err
	}
	config, err := dns.ClientConfigFromFile(s.resolvConf)
	if err != nil {
		return nil, err
	}
	server, err := netip.ParseAddr(append(config.Servers, "127.0.0.1")[0]) // the default of resolv.conf(5)
	if err != nil {
		return nil, err
	}
	r.to, r.UDP = netip.AddrPortFrom(server, 53), r.UDP || r.Path == model.Named
	for _, name := range config.NameList(r.Query()) {
		if addresses, err = l.query(r, name, limit); err != nil || len(addresses) > 0 {
			break
		}
	}
	return addresses, err
}

func lookupHosts(path, name string, ipv6 bool) (addresses []netip.Addr, _ error) {
	content, err := os.ReadFile(path)
	for line := range strings.Lines(string(content)) {
		line, _, _ = strings.Cut(line, "#")
		if fields := strings.Fields(line); len(fields) > 1 && slices.Contains(fields[1:], name) {
			if address, err := netip.ParseAddr(fields[0]); err == nil && address.Is6() == ipv6 {
				addresses = append(addresses, address)
			}
		}
	}
	return addresses, err
}

// query asks the DNS server at the end of a route, and returns the addresses in the order of its answer.
func (l *lab) query(r route, name string, limit time.Duration) (addresses []netip.Addr, _ error) {
	conn, err := l.dial(r, limit)
	if err != nil {
		return nil, err
	}
	query := new(dns.Msg).SetQuestion(name, []uint16{dns.TypeA, dns.TypeAAAA}[digit(r.IPv6)])
	reply, _, err := (&dns.Client{Timeout: limit}).ExchangeWithConn(query, &dns.Conn{Conn: conn})
	if err = errors.Join(err, conn.Close()); err != nil {
		return nil, err
	}
	for _, record := range reply.Answer {
		if address, err := netip.ParseAddr(dns.Field(record, 1)); err == nil { // not a CNAME
			addresses = append(addresses, address)
		}
	}
	return addresses, nil
}

// checkName looks a name up, and connects to the first answer if the model says that it can be reached.
func (l *lab) checkName(r route) error {
	want, connections := l.expected[r.Probe], make(map[netip.Addr]model.Probe)
	var may, got []netip.Addr
	for _, network := range want.Networks {
		for _, name := range want.May {
			address := l.address(name, network, r.IPv6)
			may, connections[address] = append(may, address), l.world.Connection(r.Probe, name, network)
		}
	}
	err := l.converge(r.Probe, names, func(timeout time.Duration) (err error) {
		got, err = l.lookup(r, timeout)
		wrong := !want.Outdated && slices.ContainsFunc(got, func(a netip.Addr) bool { return !slices.Contains(may, a) })
		if wrong || (want.Must && !sameAnswer(r.Probe, got, may)) || (l.mustBeAnswered(r.Probe) && err != nil) {
			return errors.Join(fmt.Errorf("got %v, want %v", got, may), err)
		}
		return nil
	})
	if err != nil || !want.Must {
		return err
	}
	next := connections[got[0]]
	if next.Name != r.From.Container && !l.expected[next].Must { // a container always reaches itself
		return nil
	}
	r.to = netip.AddrPortFrom(got[0], 80)
	return l.converge(r.Probe, byName, func(timeout time.Duration) error { return l.send(r, l.ticket(l.guard(next)), ticketSize, timeout) })
}

// sameAnswer ignores the order of DNS answers, which rotate. That of the hosts file counts.
func sameAnswer(p model.Probe, got, want []netip.Addr) bool {
	if p.Path == model.Own {
		return slices.Equal(got, want)
	}
	return slices.Equal(slices.SortedFunc(slices.Values(got), netip.Addr.Compare), slices.SortedFunc(slices.Values(want), netip.Addr.Compare))
}

// mustBeAnswered reports whether a running daemon serves the probe's container. Then silence does not show that a name is absent.
func (l *lab) mustBeAnswered(p model.Probe) bool {
	return l.world.Container(p.From.Container).Runtime != model.Docker && !l.world.Has(p.From.Host, model.Stopped) && len(l.world.EndpointsOf(p.From.Container)) > 0
}

// bareName returns the name by which a container would reach the target of a probe; empty if that name has another address.
func (l *lab) bareName(p model.Probe) string {
	e := l.expected[model.Probe{From: p.From, Target: model.Target{Path: model.Bare, Name: p.Name}}]
	if p.IPv6 || (p.Path != model.Direct && p.Path != model.VIP) || !e.Must || e.Networks[0] != p.Network {
		return ""
	}
	return p.Name
}
