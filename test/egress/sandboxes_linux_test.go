package egress

import (
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// useNeighborForDNS names the neighbour in the host's resolv.conf, of which kerneltest.Main has mounted a private one.
func useNeighborForDNS(t *testing.T) {
	t.Helper()
	before := fixture.Must[[]byte](t)(os.ReadFile("/etc/resolv.conf"))
	fixture.OK(t, os.WriteFile("/etc/resolv.conf", []byte("nameserver "+kerneltest.NeighborIPv4+"\n"), 0o644))
	t.Cleanup(func() { fixture.OK(t, os.WriteFile("/etc/resolv.conf", before, 0o644)) })
}

// A VM cannot reach 127.0.0.11, so it asks the DNS server on the host's address.
func TestNamesThroughTheHostsAddress(t *testing.T) {
	useNeighborForDNS(t)
	s := newSite(t, "")
	s.engine.Close()
	s.config.DNS = netip.MustParseAddr(kerneltest.HostIPv4)
	s.open()
	s.create("names", "app=vm", "www.example.org:80")
	vm := s.add("vm", "vm")

	lookUp := func(name string) (reply *dns.Msg, _ error) {
		err := kerneltest.Do(vm.Namespace(), func() (err error) {
			reply, err = dns.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), kerneltest.HostIPv4+":53")
			return err
		})
		return reply, err
	}
	for range kerneltest.Poll(kerneltest.Limit) { // the server starts in the background
		if _, err := lookUp("www.example.org."); err == nil {
			break
		}
	}
	s.want(vm.Namespace(), addresses(kerneltest.RemoteIPv4), onlyWeb...)
	if reply, err := lookUp("edge.example.org."); err != nil || reply.Rcode != dns.RcodeNameError {
		t.Errorf("a name that is not allowed: %v, %v", reply, err)
	}
	s.wantNoDrift()
}

// buildRunner builds the program of the page about sandboxes, unchanged.
func buildRunner(t *testing.T) string {
	t.Helper()
	_, source, _ := strings.Cut(string(fixture.Must[[]byte](t)(os.ReadFile("../../docs/library/sandboxes.md"))), "```go\n")
	source, _, _ = strings.Cut(source, "```\n")
	program := filepath.Join(t.TempDir(), "runner")
	fixture.OK(t, os.WriteFile(program+".go", []byte(source), 0o600))
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, program+".go").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return program
}

func TestRunnerOfTheManual(t *testing.T) {
	lan := newLan(t)
	useNeighborForDNS(t)
	kerneltest.Serve(t, lan.Remote, "remote", 90)
	serveDNS(t, lan.Neighbor, new(site).zone)
	program := buildRunner(t)

	start := func(arguments ...string) (*exec.Cmd, *kerneltest.Log) {
		var log kerneltest.Log
		runner := exec.CommandContext(t.Context(), program, arguments...)
		runner.Stdout, runner.Stderr = &log, &log
		fixture.OK(t, kerneltest.Do(lan.Host, runner.Start))
		return runner, &log
	}
	run := func(want []string, arguments ...string) {
		t.Helper()
		runner, log := start(arguments...)
		if err := runner.Wait(); err != nil {
			t.Errorf("%q ended with %v: %s", arguments, err, log.String())
		}
		for _, text := range want {
			if !strings.Contains(log.String(), text) {
				t.Errorf("%q does not print %q: %s", arguments, text, log.String())
			}
		}

		e := fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), engine.Config{DataDir: "/var/lib/runner", ExecRoot: "/run/runner", HostNamespace: lan.Host}))
		defer e.Close()
		if containers := e.Containers(); len(containers) > 0 {
			t.Errorf("%q leaves %d containers", arguments, len(containers))
		}
	}

	const probe = `grep -E 'CapEff|NoNewPrivs' /proc/self/status; /usr/sbin/tc qdisc; exec 3<>/dev/tcp/www.example.org/90 && echo reached
		getent hosts edge.example.org || echo refused; exec 3<>/dev/tcp/` + other4 + `/90`
	run([]string{"CapEff:\t0000000000000000", "NoNewPrivs:\t1", "rate 100Mbit", "reached", "refused", "edge.example.org (DNS) denied", other4 + ":90/tcp denied"},
		"-allow", "www.example.org:90", "bash", "-c", probe)

	runner, log := start("sh", "-c", "sleep 600 & echo started; sleep 600")
	for range kerneltest.Poll(kerneltest.Limit) {
		if strings.Contains(log.String(), "started") {
			break
		}
	}
	fixture.OK(t, runner.Process.Kill())
	_ = runner.Wait() // it reports the kill, once all processes of the job have closed its output
	run([]string{"again"}, "echo", "again")
}
