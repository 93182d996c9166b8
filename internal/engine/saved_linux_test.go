package engine_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// oddNames have the characters and words that mean something to nft, iptables-restore or a shell.
func oddNames() []string {
	return []string{
		`a"b`, `"`, "a*", "*", `a\*`, "*a*b", `a\`, `\n`, "a'b", "#a", "a;b", "a+", "+a", "-a", "!a", "a b", "a: b", "a~", "é界",
		"$a", "@a", "{a,b}", "(a)[b]<c>", "a=b|c&d", "`a`^?", "a.b", "accept", "1", "10.0.0.1", "fifteen-letters",
	}
}

// tryName gives the name to one object of each kind, and returns the kinds that accepted it.
func tryName(p *policies, number int, name string) (accepted []string) {
	ctx := p.Context()
	try := func(kind string, err error) {
		if err == nil {
			accepted = append(accepted, kind)
		} else if !errors.Is(err, cnm.Invalid) {
			p.Errorf("%s %q: got %v, want no error or an invalid argument", kind, name, err)
		}
	}
	network := func(kind, name string, options ...engine.NetworkOption) {
		_, err := p.EnsureNetwork(ctx, name, append(options, engine.WithSubnet(fmt.Sprintf("10.%d.%d.0/24", 100+number, len(accepted))))...)
		try(kind, err)
	}
	network("network", name, engine.WithLabel(name, name))
	network("bridge", fmt.Sprint("bridge", number), engine.WithOption("com.docker.network.bridge.name", name))
	network("trusted", fmt.Sprint("trusted", number), engine.WithOption("com.docker.network.bridge.trusted_host_interfaces", name))
	_, err := p.AddContainer(ctx, name, engine.WithNetwork(p.network, engine.WithService(name+name), engine.WithEndpointLabel("app", fmt.Sprint(number)), engine.WithEndpointLabel(name, name)), engine.Publish(fmt.Sprint(8000+number, ":80")))
	try("container", err)
	policy, err := engine.NewPolicy(name, fmt.Sprint("app=", number), []string{"app=" + name})
	if err == nil {
		err = p.CreatePolicy(ctx, p.View().Network(p.network.ID), policy)
	}
	try("policy", err)
	return accepted
}

func TestAcceptedNamesSurviveNFT(t *testing.T) {
	wantNamesSurvive(t, "nftables", "nft -s list ruleset", "nft -f")
}

func TestAcceptedNamesSurviveIPTables(t *testing.T) {
	kerneltest.NeedLong(t)
	wantNamesSurvive(t, "iptables-nft", "iptables-nft-save", "iptables-nft-restore")
}

// wantNamesSurvive wants each name to be refused, or the saved rules to load on another host and read the same there.
func wantNamesSurvive(t *testing.T, backend, saver, loader string) {
	kerneltest.RequireRoot(t)
	l := &fastLab{config: engine.Config{DataDir: t.TempDir(), ExecRoot: t.TempDir(), HostNamespace: kerneltest.NewNamespace(t), Firewall: backend}}
	l.policies = newPolicies(t, fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), l.config)))
	t.Cleanup(func() {
		defer l.Close()
		for _, sb := range l.View().Sandboxes() {
			fixture.OK(t, l.DeleteSandbox(context.Background(), sb))
		}
	})
	var accepted []string
	for number, name := range oddNames() {
		accepted = append(accepted, tryName(l.policies, number, name)...)
	}
	if kinds := slices.Compact(slices.Sorted(slices.Values(accepted))); len(kinds) != 5 {
		t.Errorf("only these kinds accepted a name: %q", kinds)
	}
	save := func(namespace string) (text string, words []string) {
		text = l.run(namespace, strings.Fields(saver)...)
		// Remarks, counters and the order of a set's elements vary.
		words = strings.Fields(regexp.MustCompile(`(?m)^#.*|\[\d+:\d+\]|,$`).ReplaceAllString(text, ""))
		slices.Sort(words)
		return text, words
	}
	saved, want := save(l.config.HostNamespace)
	file, booted := filepath.Join(t.TempDir(), "rules"), kerneltest.NewNamespace(t)
	fixture.OK(t, os.WriteFile(file, []byte(saved), 0o600))
	l.run(booted, append(strings.Fields(loader), file)...)
	if _, got := save(booted); !slices.Equal(got, want) || !strings.Contains(saved, "fifteen-letters") {
		t.Errorf("the words of the rules differ, or lack a name (-saved +loaded):\n%s", cmp.Diff(want, got))
	}
}
