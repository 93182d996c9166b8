package iptables_test

import (
	"errors"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/iptables"
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// jumpRig is a host whose chain WEB redirects TCP from port 80, where "direct" answers, to port 81, where "chain" does.
type jumpRig struct {
	t       *testing.T
	lan     *kerneltest.Lan
	table   *iptables.IPTable
	chain   *iptables.ChainInfo
	address string
}

// eachJumpRig runs a test for both versions of IP, on a thread in the host's namespace.
func eachJumpRig(t *testing.T, test func(*testing.T, jumpRig)) {
	kerneltest.RequireRoot(t)
	for version, address := range map[iptables.IPVersion]string{iptables.IPv4: kerneltest.HostIPv4, iptables.IPv6: kerneltest.HostIPv6} {
		t.Run(string(version), func(t *testing.T) {
			r := jumpRig{t: t, lan: kerneltest.NewLan(t), table: iptables.GetIptable(version), address: address}
			kerneltest.Serve(t, r.lan.Host, "direct", 80)
			kerneltest.Serve(t, r.lan.Host, "chain", 81)
			check(t, kerneltest.Do(r.lan.Host, func() (err error) {
				r.chain, err = r.table.NewChain("WEB", iptables.Nat, false)
				check(t, err, r.table.ProgramRule(iptables.Nat, "WEB", iptables.Append, []string{"-p", "tcp", "-j", "DNAT", "--to-destination", net.JoinHostPort(address, "81")}))
				test(t, r)
				return nil
			}))
		})
	}
}

// expect checks which server answers a connection to port 80.
func (r jumpRig) expect(from, want string) {
	r.t.Helper()
	if got, err := kerneltest.Ask(from, "tcp", net.JoinHostPort(r.address, "80"), kerneltest.Limit); err != nil || !strings.HasPrefix(got, want) {
		r.t.Errorf("got %q, %v; want an answer of %q with the rules\n%s", got, err, want, save(r.t, r.table))
	}
}

func (r jumpRig) expectNoRules() {
	r.t.Helper()
	if got := save(r.t, r.table); strings.Contains(got, "-A PREROUTING") || strings.Contains(got, "-A OUTPUT") {
		r.t.Errorf("rules are left:\n%s", got)
	}
}

func TestJumpsCarryPackets(t *testing.T) {
	eachJumpRig(t, func(t *testing.T, r jumpRig) {
		args := []string{"-d", r.address, "-p", "tcp", "--dport", "80"}
		jump := slices.Concat(args, []string{"-j", "WEB"})
		for _, hook := range []struct {
			chain, client string
			program       func(iptables.Action, ...string) error
		}{{"PREROUTING", r.lan.Neighbor, r.chain.Prerouting}, {"OUTPUT", r.lan.Host, r.chain.Output}} {
			check(t, hook.program(iptables.Append, args...))
			r.expect(hook.client, "chain")
			if !r.table.Exists(iptables.Nat, hook.chain, args...) || !r.table.Exists(iptables.Nat, hook.chain, jump...) {
				t.Errorf("%s: Exists does not find the rule", hook.chain)
			}
			check(t, hook.program(iptables.Delete, args...))
			r.expect(hook.client, "direct")

			// Earlier releases added only the jump.
			check(t, r.table.ProgramRule(iptables.Nat, hook.chain, iptables.Append, jump))
			r.expect(hook.client, "chain")
			check(t, hook.program(iptables.Delete, args...))
			r.expect(hook.client, "direct")
		}
		r.expectNoRules()
		if err := r.chain.Output(iptables.Delete, args...); !errors.As(err, new(iptables.ChainError)) {
			t.Errorf("delete a missing rule: %v", err)
		}
	})
}

func TestDeleteLeavesNoRule(t *testing.T) {
	eachJumpRig(t, func(t *testing.T, r jumpRig) {
		check(t,
			r.chain.Prerouting(iptables.Insert, "1", "-i", "numbered"), r.chain.Prerouting(iptables.Delete, "-i", "numbered"),
			r.chain.Prerouting(iptables.Append, "-i", "named"), r.chain.Prerouting(iptables.Delete, "-j", "WEB", "-i", "named"),
			r.chain.Prerouting(iptables.Append, "-i", "other", "-j", "RETURN"), r.chain.Prerouting(iptables.Delete, "-i", "other", "-j", "RETURN"),
			// The original library added only the rule without a target.
			r.table.RawCombinedOutput("-t", "nat", "-A", "PREROUTING", "-i", "bare"), r.chain.Prerouting(iptables.Delete, "-i", "bare"))
		r.expectNoRules()
	})
}

// A copy of the rule would count the first connection twice, and send the second one to the chain.
func TestJumpCountsPacketsOnce(t *testing.T) {
	eachJumpRig(t, func(t *testing.T, r jumpRig) {
		empty, err := r.table.NewChain("COUNT", iptables.Nat, false)
		check(t, err,
			r.chain.Prerouting(iptables.Append, "-p", "tcp", "-m", "recent", "--rcheck", "--hitcount", "2"),
			empty.Prerouting(iptables.Append, "-p", "tcp", "-m", "recent", "--set"))
		for _, want := range []string{"direct", "direct", "chain"} {
			r.expect(r.lan.Neighbor, want)
		}
	})
}

func TestRemoveDeletesJumps(t *testing.T) {
	eachJumpRig(t, func(t *testing.T, r jumpRig) {
		other, err := r.table.NewChain("WEB2", iptables.Nat, false)
		check(t, err, other.Prerouting(iptables.Append, "-i", "kept", "-m", "comment", "--comment", "not -j WEB"))
		before := save(t, r.table)
		check(t,
			r.chain.Prerouting(iptables.Insert, "-i", kerneltest.LanLink), r.chain.Prerouting(iptables.Insert, "-i", kerneltest.LanLink),
			r.chain.Prerouting(iptables.Append, "-m", "comment", "--comment", "a \"quoted\" \\ 'word'\n-A PREROUTING"),
			r.chain.Output(iptables.Append), r.chain.Output(iptables.Append, "-o", "goto", "-g", "WEB"),
			r.table.RawCombinedOutput("-t", "nat", "-A", "OUTPUT", "-o", "earlier", "-j", "WEB"),
			r.chain.Output(iptables.Insert, "-o", "raw"), r.table.RawCombinedOutput("-D", "OUTPUT", "-t", "nat", "-o", "raw"),
			r.table.ProgramChain(r.chain, "", false, true))
		r.expect(r.lan.Neighbor, "chain")
		check(t, r.chain.Remove())
		r.expect(r.lan.Neighbor, "direct")
		r.expect(r.lan.Host, "direct")
		want := slices.DeleteFunc(strings.Split(before, "\n"), func(line string) bool { return line == ":WEB -" || strings.HasPrefix(line, "-A WEB ") })
		if got := save(t, r.table); got != strings.Join(want, "\n") {
			t.Errorf("the rules are\n%s\nwant\n%s", got, strings.Join(want, "\n"))
		}
	})
}

func TestFunctionsWithoutReceiverAreForIPv4(t *testing.T) {
	kerneltest.RequireRoot(t)
	check(t, kerneltest.Do(kerneltest.NewNamespace(t), func() error {
		rule := []string{"-s", "192.0.2.7", "-j", "DROP"}
		check(t, iptables.RawCombinedOutputNative("-N", "USER"), iptables.RawCombinedOutputNative(append([]string{"-A", "USER"}, rule...)...))
		if !iptables.ExistChain("USER", iptables.Filter) || iptables.GetIptable(iptables.IPv6).ExistChain("USER", iptables.Filter) {
			t.Error("the chain is not in the IPv4 table alone")
		}
		for name, exists := range map[string]func(iptables.Table, string, ...string) bool{"Exists": iptables.Exists, "ExistsNative": iptables.ExistsNative} {
			if !exists(iptables.Filter, "USER", rule...) || exists(iptables.Filter, "USER", "-j", "DROP") {
				t.Errorf("%s does not find exactly the rule", name)
			}
		}
		check(t, iptables.RemoveExistingChain("USER", iptables.Filter))
		if iptables.ExistChain("USER", iptables.Filter) {
			t.Error("the chain is still there")
		}
		return nil
	}))
}
