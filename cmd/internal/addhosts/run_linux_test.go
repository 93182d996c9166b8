package addhosts

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/cmd/internal/sshlogin"
)

// lab is a Shell whose hosts are directories. It runs the real scripts, with testdata/program.sh as every program that
// could change a machine. This machine is host1, and the others are called server2 and so on.
type lab struct {
	t         *testing.T
	directory string
	out       bytes.Buffer
	mu        sync.Mutex
	// left, if positive, counts the scripts that may still start, apart from surveys. The last one's connection is cut.
	left int
	cut  bool
	// isOutside makes this machine a laptop without root, which the hosts see at its router's address.
	isOutside bool
	// logins has the destination of each script.
	logins []string
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newLab has dnet and ufw on host1, firewalld on host2, and nothing on host3.
func newLab(t *testing.T) *lab {
	l := &lab{t: t, directory: t.TempDir()}
	program, err := filepath.Abs("testdata/program.sh")
	check(t, err)
	check(t, os.Mkdir(l.path("bin"), 0o755))
	for name := range strings.FieldsSeq("flock timeout uname id ip stat getent groupadd usermod docker dpkg dpkg-query dpkg-deb systemctl ufw firewall-cmd readlink dnet") {
		check(t, os.Symlink(program, l.path("bin", name)))
	}
	for name := range strings.FieldsSeq("sed grep sort cat rm mktemp sha256sum sync mv") {
		path, err := exec.LookPath(name)
		check(t, err)
		check(t, os.Symlink(path, l.path("bin", name)))
	}
	for name := range strings.FieldsSeq("host1/ufw host1/running host1/enabled host2/runtime host2/permanent changes") {
		l.write(name, "")
	}
	for _, name := range []string{"host1", "host2", "host3"} {
		check(t, os.MkdirAll(l.path(name, "run/systemd/system"), 0o755))
		check(t, os.MkdirAll(l.path(name, "var/tmp"), 0o755))
		check(t, os.MkdirAll(l.path(name, "var/lib/libnetwork"), 0o755))
	}
	l.write("host1/version", version+"\n")
	l.write("packages/libnetwork-dnet_"+version+"_amd64.deb", version+"\n")
	l.setReach(nil)
	return l
}

func (l *lab) path(names ...string) string {
	return filepath.Join(append([]string{l.directory}, names...)...)
}

func (l *lab) write(name, text string) {
	check(l.t, os.MkdirAll(filepath.Dir(l.path(name)), 0o755))
	check(l.t, os.WriteFile(l.path(name), []byte(text), 0o644))
}

func (l *lab) read(name string) string {
	text, err := os.ReadFile(l.path(name))
	check(l.t, err)
	return string(text)
}

func (l *lab) setReach(lost func(from, to string) bool) {
	text, err := json.Marshal(measurement(lost))
	check(l.t, err)
	l.write("reach", string(text)+"\n")
}

func (l *lab) Run(ctx context.Context, on sshlogin.Target, script string, input io.Reader) (stdout, stderr string, err error) {
	name, user := strings.Replace(on.Host, "server", "host", 1), on.User
	if name == "" && l.isOutside {
		return "", "sudo: a password is required", errors.New("exit status 1")
	}
	if name == "" {
		name = "host1"
	}
	client := map[bool]string{false: "192.0.2.1", true: "198.51.100.7"}[l.isOutside]
	if user == "" {
		user = "root"
	}
	l.mu.Lock()
	l.logins = append(l.logins, on.String())
	dead := l.cut
	if l.left > 0 && !strings.HasSuffix(script, surveyScript) && !strings.Contains(script, "json --from") {
		l.left--
		l.cut = l.left == 0
	}
	cut := l.cut
	l.mu.Unlock()
	if _, err := os.Stat(l.path(name)); dead || err != nil {
		return "", "ssh: No route to host", errors.New("exit status 255")
	}
	if cut && input != nil {
		input = io.LimitReader(input, int64(len(version))) // as in a real package, the version comes before the end
	}
	script = strings.NewReplacer(" /run/", ` "$HOST"/run/`, ">/run/", `>"$HOST"/run/`, " /var/", ` "$HOST"/var/`, " /etc/", ` "$HOST"/etc/`).Replace(script)
	var out, complaints strings.Builder
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", script, "sh", user, client+" 50000 192.0.2.9 22")
	cmd.Env = []string{"PATH=" + l.path("bin"), "HOST=" + l.path(name)}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = input, &out, &complaints
	err = cmd.Run()
	if cut {
		return "", "", errors.New("killed")
	}
	return "Welcome!\n" + out.String(), complaints.String(), err
}

func (l *lab) Resolve(_ context.Context, on sshlogin.Target) []netip.AddrPort {
	if !l.isOutside {
		return nil
	}
	return []netip.AddrPort{netip.MustParseAddrPort("192.0.2." + on.Host[len(on.Host)-1:] + ":22")}
}

func (l *lab) moveOutside(o *Options) {
	l.isOutside = true
	o.Via = sshlogin.Target{Host: "server1"}
}

func (l *lab) options(hosts ...string) Options {
	printf := func(format string, args ...any) { fmt.Fprintf(&l.out, format, args...) }
	return Options{
		Hosts: hosts, Package: l.path("packages"), Version: version, Shell: l, Printf: printf, Notef: printf,
		Confirm: func() error { return nil },
	}
}

// wantAdded checks that each change was made exactly once, and that nothing is left behind.
func (l *lab) wantAdded() {
	l.t.Helper()
	want := []string{"192.0.2.1 setup", "192.0.2.2 install", "192.0.2.2 start", "192.0.2.2 setup",
		"192.0.2.3 install", "192.0.2.3 start", "192.0.2.3 groups", "192.0.2.3 setup with a group"}
	for _, peer := range []string{"192.0.2.2", "192.0.2.3"} {
		for _, ports := range []string{"2386:2388 proto tcp", "4786:4787 proto udp"} {
			want = append(want, "192.0.2.1 ufw allow from "+peer+" to any port "+ports)
		}
	}
	want = append(want, "192.0.2.1 ufw allow in on wg-+ to any port 4788 proto udp")
	for _, peer := range []string{"192.0.2.1", "192.0.2.3"} {
		for _, ports := range []string{`"2386-2388" protocol="tcp"`, `"4786-4787" protocol="udp"`} {
			rule := `rule family="ipv4" source address="` + peer + `" port port=` + ports + " accept"
			want = append(want, "192.0.2.2 runtime "+rule, "192.0.2.2 permanent "+rule)
		}
	}
	want = append(want, "192.0.2.1 init", "192.0.2.2 join", "192.0.2.3 join", "")
	if diff := cmp.Diff(want, strings.Split(l.read("changes"), "\n")); diff != "" {
		l.t.Errorf("the changes (-want +got):\n%s\n%s", diff, &l.out)
	}
	left, err := filepath.Glob(l.path("host*/var/tmp/*"))
	if _, noNetwork := os.Stat(l.path("host1/network")); err != nil || len(left) > 0 || noNetwork == nil {
		l.t.Errorf("the network of the check, or %q, is left behind", left)
	}
	if all := l.out.String() + l.read("host1/commands") + l.read("host2/commands") + l.read("host3/commands"); strings.Contains(all, "secret") {
		l.t.Errorf("the token is in the output or on a command line:\n%s", all)
	}
}

func TestAddAndRepeat(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	o := l.options("server2", "deploy@server3")
	o.DryRun = true
	check(t, Run(t.Context(), o))
	refused := errors.New("no")
	o.DryRun, o.Confirm = false, func() error { return refused }
	if err := Run(t.Context(), o); !errors.Is(err, refused) || l.read("changes") != "" {
		t.Fatalf("a dry run and a refused one: %v, and these changes:\n%s", err, l.read("changes"))
	}
	check(t, Run(t.Context(), l.options(o.Hosts...)))
	l.wantAdded()
	l.out.Reset()
	check(t, Run(t.Context(), o)) // it must not ask
	l.wantAdded()
	if out := l.out.String(); strings.Count(out, "nothing to change") != 3 || !strings.Contains(out, "3 hosts, and its tunnels carry traffic") {
		t.Errorf("the second run says:\n%s", out)
	}
}

// From a machine outside the cluster, the command makes the same changes as on the first host.
func TestAddFromOutside(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	o := l.options("server2", "deploy@server3")
	l.moveOutside(&o)

	check(t, Run(t.Context(), o))
	l.wantAdded()
}

// One server needs no other host, and no open port until the second one comes.
func TestAddOneServerAndGrow(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	o := l.options()
	l.moveOutside(&o)
	o.Via.Host = "server2"
	o.Confirm = func() error { return errors.New("nothing needs consent") }

	for range 2 {
		check(t, Run(t.Context(), o))
		l.wantChanges("2 install", "2 start", "2 setup", "2 init", "2 revoke")
	}
	if out := l.out.String(); strings.Count(out, "The cluster has one host") != 2 || strings.Contains(out, "warning") {
		t.Errorf("the runs say:\n%s", out)
	}

	l = newLab(t)
	o = l.options()
	l.moveOutside(&o)
	check(t, Run(t.Context(), o))
	l.wantChanges("1 setup", "1 init", "1 revoke")

	o.Hosts = []string{"server1", "server3"}
	check(t, Run(t.Context(), o))
	l.wantChanges("1 setup", "1 init", "1 revoke", "3 install", "3 start", "3 setup",
		"1 ufw allow from 192.0.2.3 to any port 2386:2388 proto tcp", "1 ufw allow from 192.0.2.3 to any port 4786:4787 proto udp",
		"1 ufw allow in on wg-+ to any port 4788 proto udp", "3 join")
}

// wantChanges compares all changes so far. Each begins with the number of its host.
func (l *lab) wantChanges(want ...string) {
	l.t.Helper()

	var got []string
	for line := range strings.Lines(l.read("changes")) {
		got = append(got, strings.TrimPrefix(strings.TrimSpace(line), "192.0.2."))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		l.t.Fatalf("the changes (-want +got):\n%s\n%s", diff, &l.out)
	}
}

// A later run reaches a host that it does not name by the login with which that host was added.
func TestLoginsAreRemembered(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	o := l.options("root@server2:2222")
	l.moveOutside(&o)
	check(t, Run(t.Context(), o))

	l.logins = nil
	o.Hosts = []string{"server3"}
	check(t, Run(t.Context(), o))
	if !slices.Contains(l.logins, "root@server2:2222") || slices.Contains(l.logins, "host2") {
		t.Errorf("the second run has logged in to %q", l.logins)
	}

	want := map[string]string{"host1": "server1", "host2": "root@server2:2222", "host3": "server3"}
	for name := range want {
		if diff := cmp.Diff(want, sshlogin.ReadRemembered(l.path(name, "var/lib/libnetwork"))); diff != "" {
			t.Errorf("the logins on %s (-want +got):\n%s", name, diff)
		}
	}
}

// The lab fakes the probe's connection, so this test runs the real one.
func TestProbePorts(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	port := strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)

	probe := func(variables string) string {
		out, err := exec.Command("sh", "-euc", "export LC_ALL=C; address=127.0.0.1 "+variables+"\n"+probePorts).Output()
		check(t, err)
		return string(out)
	}
	open := probe("ports=" + port)
	check(t, listener.Close())

	got := []string{open, probe("ports=" + port), probe("ports='" + port + " no-port'"), probe("PATH=/none ports=" + port)}
	if want := []string{"", "", "no-port\n", "unknown\n"}; !slices.Equal(got, want) {
		t.Errorf("an open port, a closed one, a failure and a host without bash: got %q, want %q", got, want)
	}
}

// TestInterrupted repeats the command and cuts its connection one script further each time, so that every step gets interrupted.
func TestInterrupted(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	runs := 0
	for stalled := 0; ; runs++ {
		before := l.read("changes")
		if runs == 50 || strings.Count(before, "install") > 2 {
			t.Fatalf("%d runs have not finished, and made these changes:\n%s", runs, before)
		}
		l.left, l.cut = 1+stalled, false
		err := Run(t.Context(), l.options("server2", "deploy@server3"))
		if !l.cut {
			check(t, err)
			break
		}
		stalled++
		if l.read("changes") != before {
			stalled = 0
		}
	}
	l.wantAdded()
	if runs < 15 {
		t.Errorf("only %d runs were interrupted", runs)
	}
}

// TestFirewallsOfOtherHosts adds host3 to a cluster whose host2 is not named.
func TestFirewallsOfOtherHosts(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.write("host1/member", "")
	for name, text := range map[string]string{"member": "", "running": "", "version": "0.6.0\n"} {
		l.write("host2/"+name, text)
	}
	check(t, Run(t.Context(), l.options("server3")))
	changes := slices.DeleteFunc(strings.Split(l.read("changes"), "\n"), func(line string) bool { return !strings.HasPrefix(line, "192.0.2.2") })
	if len(changes) != 4 || strings.Count(strings.Join(changes, ""), `address="192.0.2.3"`) != 4 {
		t.Errorf("the changes on host2 are %q, want only rules for host3", changes)
	}
}

func TestFailures(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		prepare func(*lab, *Options)
		says    string
		// without is a change that must not have been made.
		without string
	}{
		"an unreachable host": {
			func(_ *lab, o *Options) { o.Hosts = append(o.Hosts, "me@server4:2222") },
			"me@server4:2222: ssh: No route to host; set up passwordless SSH, and test it with: ssh -p 2222 me@server4", "192",
		},
		"another run that has the lock": {
			func(l *lab, _ *Options) { l.write("host3/locked", "") }, "is still at work there\nnothing was changed", "192",
		},
		"a renamed package of another release": {
			func(l *lab, o *Options) { l.write("x.deb", "0.6.0\n"); o.Package = l.path("x.deb") },
			"server3: the package is dnet 0.6.0, not 0.7.0", "install",
		},
		"an unforeseen restart of Docker": {
			func(l *lab, _ *Options) { l.write("host3/restarts-docker", "") }, "Docker needs a restart after all", "3 setup",
		},
		"a closed TCP port": {
			func(l *lab, _ *Options) { l.write("host1/drops-2388", "") }, "TCP port 2388 of 192.0.2.3 does not answer", "join",
		},
		"a closed TCP port, from outside": {
			func(l *lab, o *Options) { l.write("host1/drops-2387", ""); l.moveOutside(o) }, "TCP port 2387 of 192.0.2.3 does not answer", "join",
		},
		"the first host under another name, from outside": {
			func(l *lab, o *Options) { o.Hosts = []string{"host3"}; l.moveOutside(o); o.Via.Host = "server3" }, "name each host once", "192",
		},
		"a laptop without --host": {
			func(l *lab, _ *Options) { l.isOutside = true }, "name the first host with --host ssh://HOST", "192",
		},
		"no Docker on Linux Mint": {
			func(l *lab, _ *Options) {
				l.write("host3/no-docker", "")
				l.write("host3/etc/os-release", "VERSION_ID=\"22\"\nID=linuxmint\nID_LIKE=\"ubuntu debian\"\n")
			},
			"as https://docs.docker.com/engine/install/ubuntu/ describes", "192",
		},
		"a closed UDP port": {
			func(l *lab, _ *Options) { l.setReach(func(_, to string) bool { return to == "host3" }) },
			"UDP port 4787 of host3 receives nothing from host1", "unexpected",
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			o := l.options("server3")
			test.prepare(l, &o)
			if err := Run(t.Context(), o); err == nil || !strings.Contains(err.Error(), test.says) {
				t.Errorf("got %v, want %q", err, test.says)
			}
			if changes := l.read("changes"); strings.Contains(changes, test.without) {
				t.Errorf("the changes are:\n%s", changes)
			}
		})
	}
}

// The connection may end while the script is sent, and half a command can mean something else.
func TestPartOfAScriptDoesNotRun(t *testing.T) {
	bin := t.TempDir()
	check(t, os.WriteFile(filepath.Join(bin, "id"), []byte("#!/bin/sh\necho 0"), 0o755))
	line := base64.StdEncoding.EncodeToString([]byte("echo allow from peer to port 2386")) + "\n"
	for input, want := range map[string]string{line: "allow from peer to port 2386\n", line[:28]: ""} {
		cmd := exec.Command("sh", "-c", asRoot)
		cmd.Env, cmd.Stdin = []string{"PATH=" + bin + ":" + os.Getenv("PATH")}, strings.NewReader(input)
		if out, err := cmd.Output(); string(out) != want {
			t.Errorf("%q: got %q, %v; want %q", input, out, err, want)
		}
	}
}

// TestSSH runs the real command line, with an ssh that only records its arguments and runs the last one.
func TestSSH(t *testing.T) {
	bin := t.TempDir()
	for name, script := range map[string]string{
		"ssh":  `echo "$@" >>"${0%/*}/arguments"; for last; do :; done; [ "$3" = -O ] || SSH_CONNECTION='a b' exec sh -c "$last"`,
		"id":   `[ "$1" = -un ] && echo deploy || echo 1000`,
		"sudo": `[ "$1" = -n ] && shift && echo sudo && exec env -u SSH_CONNECTION "$@"`,
	} {
		check(t, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script), 0o755))
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	shell, err := NewSSH()
	check(t, err)
	out, _, err := shell.Run(t.Context(), sshlogin.Target{Host: "server2"}, "echo 'secret' \"$1,$2\"\ncat", strings.NewReader("in\x00put"))
	if want := "sudo\nsecret deploy,a b\nin\x00put"; err != nil || out != want {
		t.Errorf("got %q, %v; want %q", out, err, want)
	}
	shell.Close()
	arguments, err := os.ReadFile(filepath.Join(bin, "arguments"))
	check(t, err)
	for text, want := range map[string]bool{"secret": false, "BatchMode=yes": true, "StrictHostKeyChecking=yes": true, "-O exit": true} {
		if bytes.Contains(arguments, []byte(text)) != want {
			t.Errorf("%q is in the arguments: want %t\n%s", text, want, arguments)
		}
	}
}
