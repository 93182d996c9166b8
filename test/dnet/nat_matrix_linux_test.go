package dnet

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// pathBetween returns the path that two sites must find. The first site of a cluster has both IP families.
func pathBetween(a, b *site) string {
	either := func(kind siteKind) bool { return a.kind == kind || b.kind == kind }
	switch {
	case either(blockedSite), either(closedSite), either(randomSite) && (either(homeSite) || a.kind == b.kind):
		return httpapi.PathRelayed
	case either(ipv6Site) && !either(publicSite) && a.kind != b.kind:
		return httpapi.PathRelayed
	}
	return httpapi.PathDirect
}

// Every pair of sites has names, a VIP, the routing mesh, bulk transfer and a policy, and nothing is in clear text on the way.
func TestSiteMatrix(t *testing.T) {
	if kerneltest.Count(0, 1) == 1 {
		beside(t, 6) // the largest cluster of allPairs
		allPairs(t)
		return
	}
	kinds := []siteKind{publicSite, homeSite, homeSite, blockedSite}
	beside(t, len(kinds))
	newMatrix(t, kinds, func(_, _ *site) bool { return true }).check()
}

// The same by the kernel's WireGuard. The guest has no dnet-wireguard to fall back on.
func TestSiteMatrixByKernel(t *testing.T) {
	kerneltest.NeedLong(t)
	kerneltest.NeedFeature(t, kerneltest.FeatureWireGuard)
	allPairs(t)
}

// allPairs spreads the pairs over small clusters, since all their hosts share this machine.
func allPairs(t *testing.T) {
	tried := make(map[[2]siteKind]bool)
	for i, kinds := range [][]siteKind{
		{publicSite, homeSite, randomSite, blockedSite, ipv6Site, cloudSite},
		{publicSite, homeSite, homeSite, randomSite, randomSite},
		{publicSite, blockedSite, blockedSite, ipv6Site, ipv6Site},
		{publicSite, publicSite},
		{publicSite, cloudSite, cloudSite},
	} {
		t.Run(fmt.Sprint("cluster", i+1), func(t *testing.T) {
			m := newMatrix(t, kinds, func(from, to *site) bool { return !tried[[2]siteKind{from.kind, to.kind}] })
			for _, p := range m.pairs {
				tried[[2]siteKind{p.from.kind, p.to.kind}] = true
			}
			m.check()
		})
	}
}

type sitePair struct{ from, to *site }

// matrix is a cluster with the pairs of sites that are to be tried.
type matrix struct {
	t     *testing.T
	sites []*site
	pairs []sitePair
}

func newMatrix(t *testing.T, kinds []siteKind, wanted func(from, to *site) bool) matrix {
	m := matrix{t: t, sites: newSites(t, kinds...)}
	for i, said := range join(m.sites) {
		if behind := slices.Contains([]siteKind{homeSite, randomSite, blockedSite}, kinds[i]); strings.Contains(said, "This host is behind NAT") != behind {
			t.Errorf("the join of site %q says:\n%s", kinds[i], said)
		}
	}
	for _, from := range m.sites {
		for _, to := range m.sites {
			if from != to && wanted(from, to) {
				m.pairs = append(m.pairs, sitePair{from, to})
			}
		}
	}
	return m
}

func (m matrix) check() {
	t := m.t
	byKernel, err := kerneltest.HasFeature(kerneltest.FeatureWireGuard)
	if err != nil {
		t.Fatal(err)
	}
	wires := []*kerneltest.Tap{kerneltest.NewTap(t, m.sites[0].host, "lo")} // the relay's
	for _, s := range m.sites {
		wires = append(wires, kerneltest.NewTap(t, s.host, "eth0"))
	}
	for _, p := range m.pairs {
		from, to := p.from, p.to
		from.fetches(to, to.container())
		from.fetches(to, "on-"+to.container())
		from.hasPath(to, pathBetween(from, to))
		from.answeredBy(from.host, from.meshTo(to), to.container())
		exchange(t, from.echoes(to), 10<<10)
		t.Logf("%s to %s: %s", from.kind, to.kind, pathBetween(from, to))
	}
	wantNothingInClear(t, wires, "between sites")
	for _, wire := range wires {
		wire.Close() // or it keeps the bulk transfers in memory
	}
	for _, s := range m.sites {
		if links := run(t, s.host, "ip", "link", "show", "type", "wireguard"); (links != "") != byKernel {
			t.Errorf("site %q has these links of the kernel's WireGuard: %q", s.kind, links)
		}
	}
	for _, p := range m.pairs {
		if p.from.number < p.to.number {
			exchange(t, p.from.echoes(p.to), kerneltest.Count(1, 10)<<20)
		}
	}
	for _, s := range m.sites {
		if s.router != "" && s.kind != cloudSite {
			s.says(s.name()+" false true", "cluster", "ls", "--format", "{{.Name}} {{.Store}} {{.NAT}}")
		}
	}
	m.checkPolicy()
}

// checkPolicy allows the container of each site by its label, and at one port only.
func (m matrix) checkPolicy() {
	command := []string{"policy", "create", "only.app", "--port", "81"}
	namespaces, addresses := make(map[*site]string), make(map[*site]string)
	for _, s := range m.sites {
		command = append(command, "--from", "site="+s.container())
		namespaces[s], addresses[s] = s.namespace(), s.address("app", s.container())
		kerneltest.Serve(m.t, namespaces[s], s.container(), 81)
	}
	m.sites[1].dnet(command...)
	for _, s := range m.sites {
		s.says("only", "policy", "ls")
	}
	for _, p := range m.pairs {
		p.from.answeredBy(namespaces[p.from], addresses[p.to]+":81", p.to.container())
	}
	var group sync.WaitGroup
	for _, p := range m.pairs {
		group.Go(func() {
			if answer, err := kerneltest.Ask(namespaces[p.from], "tcp", addresses[p.to]+":80", unanswered); err == nil {
				m.t.Errorf("%s to %s: a forbidden port answers %q", p.from.kind, p.to.kind, answer)
			}
		})
	}
	group.Wait()
}
