package iptables_test

import (
	"errors"
	"net"
	"os/exec"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/iptables"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

// each runs a test for both versions of IP, each in a namespace of its own.
func each(t *testing.T, test func(t *testing.T, table *iptables.IPTable)) {
	kerneltest.RequireRoot(t)
	for _, version := range []iptables.IPVersion{iptables.IPv4, iptables.IPv6} {
		t.Run(string(version), func(t *testing.T) {
			if _, err := exec.LookPath("ip6tables"); err != nil {
				t.Skip(err)
			}
			err := kerneltest.Do(kerneltest.NewNamespace(t), func() error {
				test(t, iptables.GetIptable(version))
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		})
	}
}

// rules returns those of a chain of table filter, without the chain itself.
func rules(t *testing.T, table *iptables.IPTable, chain string) string {
	t.Helper()
	out, err := table.Raw("-S", chain)
	if err != nil {
		t.Fatal(err)
	}
	_, list, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	return strings.ReplaceAll(list, "-A "+chain+" ", "")
}

func TestRules(t *testing.T) {
	each(t, func(t *testing.T, table *iptables.IPTable) {
		accept := []string{"-i", "eth0", "-j", "ACCEPT"}
		c, err := table.NewChain("USER", "", false)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := table.NewChain("USER", iptables.Filter, false); err != nil || *again != *c || !table.ExistChain("USER", "") || table.ExistChain("USER", iptables.Nat) {
			t.Errorf("made again: %+v, %v, want %+v", again, err, c)
		}
		steps := []struct {
			do   func() error
			want string
		}{
			{func() error { return table.ProgramRule("", "FORWARD", iptables.Append, accept) }, "-i eth0 -j ACCEPT"},
			{func() error { return table.ProgramRule("", "FORWARD", iptables.Append, accept) }, "-i eth0 -j ACCEPT"},
			{func() error { return table.EnsureJumpRule("FORWARD", "USER") }, "-j USER\n-i eth0 -j ACCEPT"},
			{func() error {
				return table.ProgramRule("", "FORWARD", iptables.Insert, []string{"-i", "eth1", "-j", "DROP"})
			}, "-i eth1 -j DROP\n-j USER\n-i eth0 -j ACCEPT"},
			{func() error { return table.EnsureJumpRule("FORWARD", "USER") }, "-j USER\n-i eth1 -j DROP\n-i eth0 -j ACCEPT"},
			{func() error { return table.ProgramRule("", "FORWARD", iptables.Delete, accept) }, "-j USER\n-i eth1 -j DROP"},
			{func() error { return table.ProgramRule("", "FORWARD", iptables.Delete, accept) }, "-j USER\n-i eth1 -j DROP"},
		}
		for i, step := range steps {
			if err := step.do(); err != nil || rules(t, table, "FORWARD") != step.want {
				t.Errorf("step %d: got %q, %v, want %q", i, rules(t, table, "FORWARD"), err, step.want)
			}
		}
		if err := errors.Join(table.AddReturnRule("USER"), table.AddReturnRule("USER")); err != nil || rules(t, table, "USER") != "-j RETURN" {
			t.Errorf("return: %q, %v", rules(t, table, "USER"), err)
		}
		if !table.Exists(iptables.Filter, "FORWARD", "-j", "USER") || table.Exists(iptables.Filter, "FORWARD", accept...) {
			t.Error("Exists says otherwise")
		}
		if err := table.RemoveExistingChain("USER", iptables.Filter); err == nil {
			t.Error("a chain that is used was removed")
		}
		err = errors.Join(table.RawCombinedOutput("-F", "FORWARD"), table.RemoveExistingChain("USER", iptables.Filter), table.RemoveExistingChain("USER", iptables.Filter))
		if err != nil || table.ExistChain("USER", iptables.Filter) {
			t.Errorf("the chain is still there, error %v", err)
		}
		if err := table.RawCombinedOutput("-S"); err == nil {
			t.Error("output where there should be none is no error")
		}
		if _, err := table.Raw("-A", "MISSING"); err == nil || !strings.Contains(err.Error(), "tables -A MISSING: ") {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestContainers(t *testing.T) {
	each(t, func(t *testing.T, table *iptables.IPTable) {
		one, two := net.IPv4(10, 0, 0, 1), net.IPv4(10, 0, 0, 2)
		if table.Version == iptables.IPv6 {
			one, two = net.ParseIP("2001:db8::1"), net.ParseIP("2001:db8::2")
		}
		filter, err := table.NewChain("DOCKER", iptables.Filter, false)
		nat, err2 := table.NewChain("DOCKER", iptables.Nat, false)
		before := save(t, table)
		err = errors.Join(err, err2,
			table.ProgramChain(filter, "br0", false, true), table.ProgramChain(nat, "br0", false, true),
			filter.Link(iptables.Append, one, two, 80, "tcp", "br0"), nat.Forward(iptables.Append, nil, 8080, "tcp", two.String(), 80, "br0"))
		if err != nil {
			t.Fatal(err)
		}
		if after := save(t, table); strings.Count(after, "\n-A ") != strings.Count(before, "\n-A ")+9 {
			t.Errorf("the rules are\n%s", after)
		}
		err = errors.Join(
			nat.Forward(iptables.Delete, nil, 8080, "tcp", two.String(), 80, "br0"), filter.Link(iptables.Delete, one, two, 80, "tcp", "br0"),
			table.ProgramChain(filter, "br0", false, false), table.ProgramChain(nat, "br0", false, false))
		if after := save(t, table); err != nil || after != before {
			t.Errorf("error %v, and the rules are\n%s\nwant\n%s", err, after, before)
		}
		if err := errors.Join(table.ProgramChain(nat, "br0", false, true), nat.Output(iptables.Append, "-d", one.String()), nat.Output(iptables.Delete, "-d", one.String(), "-j", nat.Name), nat.Remove()); err != nil {
			t.Error(err)
		}
		if err := nat.Prerouting(iptables.Append); !errors.As(err, new(iptables.ChainError)) || !strings.Contains(err.Error(), "PREROUTING") {
			t.Errorf("a jump to a chain that is not there: %v", err)
		}
	})
}

// save returns the chains and rules, without counters and comments.
func save(t *testing.T, table *iptables.IPTable) string {
	t.Helper()
	program := "iptables-save"
	if table.Version == iptables.IPv6 {
		program = "ip6tables-save"
	}
	out, err := exec.Command(program).Output()
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for line := range strings.Lines(string(out)) {
		if !strings.HasPrefix(line, "#") {
			before, _, _ := strings.Cut(line, " [")
			b.WriteString(strings.TrimSpace(before) + "\n")
		}
	}
	return b.String()
}

func TestVersionAndFirewalld(t *testing.T) {
	kerneltest.RequireRoot(t)
	if _, err := exec.LookPath("iptables"); err != nil {
		t.Skip(err)
	}
	if major, minor, _, err := iptables.GetVersion(); err != nil || major < 1 || (major == 1 && minor < 4) {
		t.Errorf("version %d.%d, %v", major, minor, err)
	}
	if out, err := iptables.Passthrough(iptables.Iptables, "-S", "FORWARD"); err != nil || !strings.Contains(string(out), "FORWARD") {
		t.Errorf("%s, %v", out, err)
	}
	if _, err := iptables.Passthrough(iptables.Ebtables, "-L"); err == nil {
		t.Error("ebtables was run")
	}
	if err := errors.Join(iptables.AddInterfaceFirewalld("br0"), iptables.DelInterfaceFirewalld("br0")); err != nil {
		t.Errorf("without firewalld: %v", err)
	}
}

func TestDeleteConntrackEntries(t *testing.T) {
	lan := kerneltest.NewLan(t)
	kerneltest.Serve(t, lan.Host, "host", 80)
	err := kerneltest.Do(lan.Host, func() error {
		// The kernel lists connections once a rule asks for them.
		if err := iptables.RawCombinedOutput("-A", "INPUT", "-m", "conntrack", "--ctstate", "ESTABLISHED", "-j", "ACCEPT"); err != nil {
			return err
		}
		if _, err := kerneltest.Ask(lan.Neighbor, "udp", kerneltest.HostIPv4+":80", kerneltest.Limit); err != nil {
			return err
		}
		handle, err := netlink.NewHandle(unix.NETLINK_NETFILTER)
		if err != nil {
			return err
		}
		defer handle.Close()
		for address, want := range map[string]uint{"192.0.2.99": 0, kerneltest.NeighborIPv4: 1} {
			if v4, v6, err := iptables.DeleteConntrackEntries(handle, []net.IP{net.ParseIP(address)}, nil); v4 != want || v6 != 0 || err != nil {
				t.Errorf("%s: %d and %d, %v, want %d", address, v4, v6, err, want)
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	if _, _, err := iptables.DeleteConntrackEntries(nil, nil, nil); !errors.Is(err, iptables.ErrConntrackNotConfigurable) {
		t.Errorf("without sockets: %v", err)
	}
}
