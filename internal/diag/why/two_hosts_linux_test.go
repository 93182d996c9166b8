package why_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	_ "github.com/docker/libnetwork/stores/etcd"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/storeserver"
)

// pair is a cluster of two hosts. The container "web" is on the first, and the server "db" on the second.
type pair struct {
	first, second *diagtest.Host
	db            *engine.Sandbox
}

func newPair(t *testing.T, storeAddress string) (p pair) {
	t.Helper()
	lan := kerneltest.NewLan(t)
	open := func(namespace, address string) *diagtest.Host {
		config := engine.Config{Shared: fixture.Must[engine.Store](t)(engine.OpenStore("etcd", storeAddress, engine.StoreOptions{}))}
		config.SetAddress(address)
		h := &diagtest.Host{Machine: diagtest.NewMachine(t, namespace, config)}
		doctor.AnswerHosts(h.Options())
		return h
	}
	p.first, p.second = open(lan.Host, kerneltest.HostIPv4), open(lan.Neighbor, kerneltest.NeighborIPv4)

	n := p.first.CreateNetwork(t, engine.Network{Name: "app", Driver: "overlay", Internal: true})
	kerneltest.Eventually(t, func() error {
		if p.second.Engine.View().Network(n.ID) == nil {
			return errors.New("the second host lacks the network")
		}
		return nil
	})
	p.first.Attach(t, n, "web")
	p.db, _ = p.second.Attach(t, n, "db")
	kerneltest.Serve(t, p.db.Namespace.Path, "db", diagtest.PortWeb)

	kerneltest.Eventually(t, func() error {
		if e, err := why.Explain(t.Context(), p.first.Options(), "web", "db", diagtest.PortWeb, "tcp"); e.Outcome != httpapi.OutcomeArrives {
			return errors.Join(err, errors.New(diagtest.FormatSteps(e)))
		}
		return nil
	})
	return p
}

func TestFaultsOnAnotherHost(t *testing.T) {
	etcd := storeserver.Etcd(t, nil)
	p := newPair(t, etcd.Address)
	chain := func(hook, rule string) string {
		return "nft 'table inet own { chain in { type filter hook " + hook + " priority -500; " + rule + "; }; }'"
	}

	t.Run("the container's firewall", func(t *testing.T) {
		diagtest.Shell(t, p.db.Namespace.Path, chain("input", "tcp dport 80 drop"))
		defer diagtest.Shell(t, p.db.Namespace.Path, "nft delete table inet own")

		said := wantOutcome(t, p.first, "web", "db", diagtest.PortWeb, httpapi.OutcomeDropped, `chain "in"`, "dnet exec db -- nft list ruleset")
		if !strings.HasPrefix(said.Next, "on host ") {
			t.Errorf("the advice does not say where to run it: %s", said.Next)
		}
	})

	t.Run("the other end of the tunnel", func(t *testing.T) {
		diagtest.Shell(t, p.second.Namespace, chain("prerouting", "udp dport 4788 drop"))
		defer diagtest.Shell(t, p.second.Namespace, "nft delete table inet own")

		wantOutcome(t, p.first, "web", "db", diagtest.PortWeb, httpapi.OutcomeDropped, `drops or rejects UDP 4788 from`)
	})

	t.Run("a silent daemon", func(t *testing.T) {
		silent := func(context.Context, httpapi.Question) (httpapi.Explanation, error) {
			return httpapi.Explanation{}, cnm.E("", cnm.Unavailable, errors.New("its daemon does not answer"))
		}
		said, err := why.Answer(t.Context(), p.first.Options(), httpapi.Question{From: "db", To: "web", Port: diagtest.PortWeb}, silent)
		if err != nil || said.Outcome != httpapi.OutcomeUnknown || !strings.Contains(diagtest.FormatSteps(said), "its daemon does not answer") {
			t.Errorf("why says %+v, %v", said, err)
		}
	})

	t.Run("a stale view", func(t *testing.T) {
		etcd.Kill()
		kerneltest.Eventually(t, func() error {
			if p.first.Engine.Shared.Outage() == nil {
				return errors.New("the host has not noticed the outage")
			}
			return nil
		})

		diagtest.Shell(t, p.db.Namespace.Path, "ip link set eth0 down") // as if db had moved since
		said := wantOutcome(t, p.first, "web", "db", diagtest.PortWeb, httpapi.OutcomeDropped, "quorum")
		if !slices.ContainsFunc(said.Steps, func(s httpapi.Step) bool { return strings.Contains(s.What, "is stale") }) {
			t.Errorf("no step says that the view is stale:\n%s", diagtest.FormatSteps(said))
		}
	})
}
