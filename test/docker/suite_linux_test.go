package docker

import (
	"archive/tar"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// suites are programs with the engine's own tests, and which of them concern networks. Those of swarms are left out, and those
// of an engine that has too many ports to be shown in time.
var suites = []struct{ program, run, skip string }{
	{"integration-network", "^Test", "^TestService|^TestInspectNetwork$"},
	{"integration-network-macvlan", "^Test", "^$"},
	{"integration-network-ipvlan", "^Test", "^$"},
	{
		"integration-cli", "^TestDocker(Suite|NetworkSuite|DaemonSuite)$/" +
			"(Net|Link|Port|Bridge|DNS|ICC|IPv6|IP6|IPTables|Gateway|EtcHosts|ExtraHost|Mac[AI]|Expose|Publish|Attachable)",
		"/(TestBuild|TestCreateWithLargePortRange|TestRunAllowPortRange|Symlink)",
	},
}

// deleteDocker0 are the tests that delete docker0 and then start a second engine. They run last, beside a first engine
// without a default bridge, because one with this library would repair docker0.
var deleteDocker0 = []struct{ program, run string }{
	{"integration-network", "^TestDaemonDefaultNetworkPools$"},
	{"integration-cli", "^TestDockerDaemonSuite$/^TestDaemonBridgeIP$"},
	{"integration-cli", "^TestDockerDaemonSuite$/^TestDaemonBridgeNone$"},
	{"integration-cli", "^TestDockerDaemonSuite$/^TestDaemonIPv6FixedCIDR$"},
	{"integration-cli", "^TestDockerDaemonSuite$/^TestDaemonIPv6FixedCIDRAndMac$"},
	{"integration-cli", "^TestDockerDaemonSuite$/^TestDaemonIPv6HostMode$"},
}

// differences are the tests that pass with the engine that is installed and fail with this library, and why.
var differences = func() map[string]string {
	out := make(map[string]string)
	for reason, names := range map[string]string{
		"it looks for rules of the other library in iptables": "TestHostIPv4BridgeLabel " +
			"DaemonSuite/TestDaemonLinksIpTablesRulesWhenLinkAndUnlink Suite/TestRunDeallocatePortOnMissingIptablesRule",
		"new address pools move an unused docker0":  "TestDaemonRestartWithLiveRestore",
		"resolv.conf has comments":                  "Suite/TestRunDNSDefaultOptions Suite/TestRunDNSOptions Suite/TestRunDNSRepeatOptions",
		"an error has other words":                  "DaemonSuite/TestDaemonBridgeFixedCidr DaemonSuite/TestDaemonRestartRestoreBridgeNetwork Suite/TestDockerNetworkInternalMode",
		"two networks cannot have one name":         "Suite/TestAPINetworkCreateCheckDuplicate",
		"a subnet of another link is refused":       "DaemonSuite/TestDaemonBridgeFixedCidr2 NetworkSuite/TestDockerNetworkValidateIP",
		"namespaces are in another folder":          "DaemonSuite/TestDaemonRestartCleanupNetns",
		"a port that the host chose stays as it is": "NetworkSuite/TestDockerNetworkConnectDisconnectWithPortMapping",
	} {
		for name := range strings.FieldsSeq(names) {
			if strings.Contains(name, "Suite/") {
				name = "TestDocker" + name
			}
			out[name] = reason
		}
	}
	return out
}()

// onlyVariable replaces the patterns of suites, as in LIBNETWORK_ENGINE_RUN=TestDockerSuite/TestRunDNS. Those of deleteDocker0 always run.
const onlyVariable = "LIBNETWORK_ENGINE_RUN"

// TestSuite runs the engine's own tests against the engine that is installed and against the one with this library.
// Their output goes to installed.log and built.log beside the test programs.
func TestSuite(t *testing.T) {
	folder := os.Getenv("LIBNETWORK_ENGINE_SUITE")
	if folder == "" {
		t.Skip("no tests of the engine's: scripts/build-engine FOLDER tests makes them, and LIBNETWORK_ENGINE_SUITE=FOLDER names it")
	}
	results := make(map[string]map[string]string)
	for _, engine := range []string{"installed", "built"} {
		t.Run(engine, func(t *testing.T) {
			s := newBuiltHost(t)
			if engine == "installed" {
				s.daemon = "dockerd"
			}
			s.prepareSuite()
			s.startEngine("--experimental")
			s.importSuite()
			results[engine] = s.runSuites(folder, filepath.Join(folder, engine+".log"))
			s.killContainers()
		})
	}
	var failed []string
	for name, result := range results["built"] {
		if reason, known := differences[name]; result == "FAIL" && results["installed"][name] == "PASS" && !known {
			failed = append(failed, name)
		} else if known && result == "PASS" {
			t.Errorf("%s passes, though %s: take it off the list", name, reason)
		}
	}
	slices.Sort(failed)
	if len(failed) > 0 {
		t.Errorf("these tests pass with the engine that is installed, and fail with this library:\n%s", strings.Join(failed, "\n"))
	}
}

// killContainers ends the processes in the site's control groups: tests of live restore that fail leave containers running.
func (s *site) killContainers() {
	for _, root := range []string{"/sys/fs/cgroup/", "/sys/fs/cgroup/pids/"} {
		lists, _ := filepath.Glob(root + s.cgroup + "/*/cgroup.procs")
		for _, list := range lists {
			text, _ := os.ReadFile(list) // the container may have ended
			for field := range strings.FieldsSeq(string(text)) {
				if pid, _ := strconv.Atoi(field); pid > 0 {
					_ = syscall.Kill(pid, syscall.SIGKILL)
				}
			}
		}
	}
}

// runSuites returns PASS, FAIL or SKIP for each test.
func (s *site) runSuites(folder, logPath string) map[string]string {
	s.t.Helper()
	log, err := os.Create(logPath)
	ok(s.t, err)
	defer func() { ok(s.t, log.Close()) }()
	only := os.Getenv(onlyVariable)
	results, counts := make(map[string]string), make(map[string]int)
	run := func(program, pattern, skip string) {
		out := s.runSuite(folder, program, pattern, skip, log)
		for _, found := range regexp.MustCompile(`(?m)^ *--- (PASS|FAIL|SKIP): (\S+)`).FindAllStringSubmatch(out, -1) {
			// Suites in which one test failed are no tests themselves.
			if !strings.HasSuffix(found[2], "Suite") {
				results[found[2]] = found[1]
				counts[found[1]]++
			}
		}
		if (only == "" && !strings.Contains(out, "--- ")) || strings.Contains(out, "panic: test timed out") {
			s.t.Errorf("%s did not finish; see %s", program, logPath)
		}
	}
	later := ""
	for _, test := range deleteDocker0 {
		later += "|" + test.run
	}
	for _, suite := range suites {
		run(suite.program, cmp.Or(only, suite.run), suite.skip+later)
	}
	s.end(&s.engine, syscall.SIGTERM)
	s.startEngine("--experimental", "--bridge", "none")
	for _, test := range deleteDocker0 {
		ok(s.t, kerneltest.Do(s.Host, exec.Command("sh", "-c", "ip link show docker0 || ip link add docker0 type bridge").Run))
		run(test.program, test.run, "^$")
	}
	if len(results) == 0 {
		s.t.Errorf("no test has run; see %s", logPath)
	}
	s.t.Logf("%d passed, %d failed, %d skipped; see %s", counts["PASS"], counts["FAIL"], counts["SKIP"], logPath)
	return results
}

// prepareSuite makes what the tests look for: containerd where they have it, and the engine in PATH, with control groups of ours.
func (s *site) prepareSuite() {
	s.t.Helper()
	program, err := exec.LookPath(s.daemon)
	ok(s.t, err)
	ok(s.t, os.MkdirAll("/run/docker/containerd", 0o700))
	ok(s.t, os.Symlink(s.folder+"/c.sock", "/run/docker/containerd/containerd.sock"))
	s.t.Cleanup(func() { ok(s.t, os.RemoveAll("/run/docker/containerd")) }) // the next engine has its own
	// Some tests use subnets that the host's link has.
	ok(s.t, kerneltest.Do(s.Host, func() error { return exec.Command("ip", "-6", "address", "flush", "dev", kerneltest.LanLink).Run() }))
	ok(s.t, kerneltest.Do(s.Host, exec.Command("ip", "-6", "route", "flush", "dev", kerneltest.LanLink).Run))
	ok(s.t, os.MkdirAll(s.folder+"/bin", 0o755))
	ok(s.t, os.MkdirAll(s.folder+"/tmp", 0o777))
	text := fmt.Sprintf("#!/bin/sh\nexec %s --exec-opt native.cgroupdriver=cgroupfs --cgroup-parent /%s \"$@\"\n", program, s.cgroup)
	ok(s.t, os.WriteFile(s.folder+"/bin/dockerd", []byte(text), 0o755)) //nolint:gosec // a program
}

// runSuite runs one program in the folder of its source, where it has its files, and returns what it says.
func (s *site) runSuite(folder, program, run, skip string, log io.Writer) string {
	s.t.Helper()
	cache, err := os.UserCacheDir()
	ok(s.t, err)
	source := strings.Replace(program, "integration-network", "integration/network", 1)
	path, err := filepath.Abs(filepath.Join(folder, program+".test"))
	ok(s.t, err)
	command := exec.Command(path, "-test.v", "-test.timeout=40m", "-test.run", run, "-test.skip", skip)
	command.Dir = filepath.Join(cache, "libnetwork-engine/engine/src/github.com/docker/docker", strings.Replace(source, "network-", "network/", 1))
	command.Env = append(os.Environ(), "PATH="+s.folder+"/bin:"+os.Getenv("PATH"), "DOCKER_HOST=unix://"+s.folder+"/d.sock", "DOCKER_CONFIG="+s.folder,
		"DOCKER_INTEGRATION_DAEMON_DEST="+s.folder+"/tests", "TEST_CLIENT_BINARY="+s.docker, "DOCKER_GRAPHDRIVER=vfs", "TMPDIR="+s.folder+"/tmp")
	var out kerneltest.Log
	command.Stdout = io.MultiWriter(&out, log)
	command.Stderr = command.Stdout
	ok(s.t, kerneltest.Do(s.Host, command.Start))
	_ = command.Wait() // the text says which tests failed
	return out.String()
}

// importSuite makes the images that the tests want, of busybox.
func (s *site) importSuite() {
	s.t.Helper()
	busybox, err := exec.LookPath("busybox")
	ok(s.t, err)
	program, err := os.ReadFile(busybox)
	ok(s.t, err)
	applets, err := exec.Command(busybox, "--list").Output()
	ok(s.t, err)
	var rootfs bytes.Buffer
	w := tar.NewWriter(&rootfs)
	put := func(h tar.Header, content []byte) {
		h.Size = int64(len(content))
		ok(s.t, w.WriteHeader(&h))
		_, err := w.Write(content)
		ok(s.t, err)
	}
	for _, name := range []string{"bin/", "etc/", "tmp/", "root/", "var/", "usr/"} {
		put(tar.Header{Name: name, Typeflag: tar.TypeDir, Mode: 0o755}, nil)
	}
	put(tar.Header{Name: "bin/busybox", Typeflag: tar.TypeReg, Mode: 0o755}, program)
	for applet := range strings.FieldsSeq(string(applets)) {
		if applet != "busybox" {
			put(tar.Header{Name: "bin/" + applet, Typeflag: tar.TypeSymlink, Linkname: "busybox"}, nil)
		}
	}
	put(tar.Header{Name: "hello", Typeflag: tar.TypeSymlink, Linkname: "bin/true"}, nil)
	put(tar.Header{Name: "etc/passwd", Typeflag: tar.TypeReg, Mode: 0o644}, []byte("root:x:0:0:root:/root:/bin/sh\ndaemon:x:1:1:daemon:/:/bin/false\n"))
	put(tar.Header{Name: "etc/group", Typeflag: tar.TypeReg, Mode: 0o644}, []byte("root:x:0:\ndaemon:x:1:\n"))
	ok(s.t, w.Close())
	path := filepath.Join(s.folder, "suite.tar")
	ok(s.t, os.WriteFile(path, rootfs.Bytes(), 0o600))
	for _, name := range []string{"busybox:latest", "busybox:glibc", "debian:bullseye-slim"} {
		s.dockerDo("import", "--change", `CMD ["sh"]`, "--change", "ENV PATH=/bin", path, name)
	}
	s.dockerDo("import", "--change", `CMD ["/hello"]`, path, "hello-world:frozen")
}
