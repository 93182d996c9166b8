package addhosts

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
)

const olderVersion = "0.6.0"

// newOlderCluster returns a lab whose three hosts are etcd members with an older release, and the options that name them all.
func newOlderCluster(t *testing.T) (*lab, Options) {
	l := newLab(t)
	for _, name := range []string{"host1", "host2", "host3"} {
		l.write(name+"/member", "")
		l.write(name+"/version", olderVersion+"\n")
		l.write(name+"/running", olderVersion+"\n")
	}
	l.write("packages/libnetwork-dnet_"+olderVersion+"_amd64.deb", olderVersion+"\n")
	l.write("packages/libnetwork-dnet_0.7.0~git1.a_amd64.deb", "0.7.0~git1.a\n")

	o := l.options("server2", "deploy@server3")
	l.moveOutside(&o)
	return l, o
}

func (l *lab) wantUpgradeToFail(o Options, says string) {
	l.t.Helper()

	if err := Upgrade(l.t.Context(), o); err == nil || !strings.Contains(err.Error(), says) {
		l.t.Fatalf("got %v, want %q", err, says)
	}
}

func (l *lab) wantAllUpgraded() {
	l.t.Helper()

	for _, name := range []string{"host1", "host2", "host3"} {
		if got := l.read(name + "/running"); got != version+"\n" {
			l.t.Errorf("%s runs %s", name, got)
		}
	}
}

func TestUpgradeAndRepeat(t *testing.T) {
	t.Parallel()
	l, o := newOlderCluster(t)

	refusing := o
	refusing.Confirm = func() error { return errors.New("no consent") }
	l.wantUpgradeToFail(refusing, "no consent")
	refusing.DryRun = true
	check(t, Upgrade(t.Context(), refusing))
	l.wantChanges()

	o.Hosts = append(o.Hosts, "host1") // the first host again, by another name
	check(t, Upgrade(t.Context(), o))
	l.wantAllUpgraded()

	l.out.Reset()
	refusing.DryRun = false
	check(t, Upgrade(t.Context(), refusing)) // it must not ask
	l.wantChanges("1 install", "1 restart", "2 install", "2 restart", "3 install", "3 restart")
	if out := l.out.String(); strings.Count(out, "nothing to change") != 3 {
		t.Errorf("the second run says:\n%s", out)
	}
}

func TestUpgradeNamesRightsFromImages(t *testing.T) {
	t.Parallel()
	l, o := newOlderCluster(t)
	l.write("host2/findings", `[{"level":"warning","message":"container web gains rights; `+cnm.ImageRightsWillEnd+`"}]`+"\n")

	check(t, Upgrade(t.Context(), o))
	if out := l.out.String(); !strings.Contains(out, "server2: container web gains rights") {
		t.Errorf("the upgrade says:\n%s", out)
	}
}

// Neither the run that meets a fault nor its repetition goes on to the next host.
func TestUpgradeStopsAtUnhealthyHost(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ file, content, says string }{
		"a daemon that crashes": {file: "crashes", says: "server2: it is not healthy after 0s: its daemon does not answer"},
		"an error of doctor":    {file: "findings", content: `[{"level":"error","message":"the disk is full"}]` + "\n", says: "the disk is full"},
		"a doctor that fails":   {file: "findings", says: "dnet doctor has failed"},
		"a tunnel that is down": {file: "no-tunnel", says: "its tunnel to host2 does not answer"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, o := newOlderCluster(t)
			l.write("host2/"+test.file, test.content)

			for range 2 {
				l.wantUpgradeToFail(o, test.says)
				if changes := l.read("changes"); strings.Contains(changes, "192.0.2.3") || strings.Contains(changes, "hang") {
					t.Fatalf("the changes are:\n%s", changes)
				}
			}

			check(t, os.Remove(l.path("host2", test.file)))
			check(t, Upgrade(t.Context(), o))
			l.wantAllUpgraded()
		})
	}
}

// A file's name does not say whether the host has that package already.
func TestUpgradeInstallsRenamedPackage(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.write("host1/running", version+"\n")
	l.write("dnet.deb", "0.7.0~git3.c\n")
	o := l.options()
	l.moveOutside(&o)
	o.Package = l.path("dnet.deb")

	check(t, Upgrade(t.Context(), o))
	l.wantChanges("1 install", "1 restart")

	l.write("dnet.deb", olderVersion+"\n")
	l.wantUpgradeToFail(o, "the package is dnet 0.6.0, not 0.7.0")
}

func TestUpgradeInstallsAnotherBuildFromSource(t *testing.T) {
	t.Parallel()
	const fromSource = "0.7.0~dev"

	l := newLab(t)
	for _, file := range []string{"host1/version", "host1/running", "source/libnetwork-dnet_" + fromSource + "_amd64.deb"} {
		l.write(file, fromSource+"\n")
	}
	o := l.options()
	l.moveOutside(&o)
	o.Package = l.path("source")

	check(t, Upgrade(t.Context(), o))
	l.wantChanges("1 install", "1 restart")
}

func TestUpgradeKeepsQuorum(t *testing.T) {
	t.Parallel()
	l, o := newOlderCluster(t)
	check(t, os.Remove(l.path("host3/running")))
	o.Hosts = []string{"server2"}

	l.wantUpgradeToFail(o, "its restart could cost the cluster its quorum: the etcd member of host3 is not available")
	l.wantChanges()
}

func TestUpgradeNamesTheRemainingHosts(t *testing.T) {
	t.Parallel()
	l, o := newOlderCluster(t)
	l.write("host1/var/lib/libnetwork/logins", "host3 deploy@server3:2222\n")
	o.Hosts = nil
	check(t, Upgrade(t.Context(), o))
	l.wantChanges("1 install", "1 restart")

	_, advice, _ := strings.Cut(l.out.String(), "run: dnet cluster upgrade ")
	operands, _, _ := strings.Cut(advice, " --package "+o.Package+"\n")
	if operands != "host2 deploy@server3:2222" {
		t.Fatalf("the run says:\n%s", &l.out)
	}
	check(t, Upgrade(t.Context(), l.options(strings.Fields(operands)...)))
	l.wantAllUpgraded()
}

func TestUpgradeInterrupted(t *testing.T) {
	t.Parallel()
	l, o := newOlderCluster(t)
	o.Hosts = o.Hosts[:1]

	// Each run loses its connection one script later, until a run has changed something.
	for runs, stalled := 0, 0; ; runs++ {
		before := l.read("changes")
		if runs == 50 {
			t.Fatalf("%d runs have not finished, and made these changes:\n%s", runs, before)
		}

		l.left = 1 + stalled
		l.cut = false
		err := Upgrade(t.Context(), o)
		if !l.cut {
			check(t, err)
			break
		}

		stalled++
		if l.read("changes") != before {
			stalled = 0
		}
	}
	l.wantChanges("1 install", "1 restart", "2 install", "2 restart")
}

func TestUpgradeRefusals(t *testing.T) {
	t.Parallel()
	for says, prepare := range map[string]func(*lab, *Options){
		"it has dnet 0.10.0, which is newer than the package": func(l *lab, _ *Options) { l.write("host3/version", "0.10.0\n") },
		"--package has no tar of dnet 0.7.0":                  func(l *lab, _ *Options) { l.write("host3/tarball", "") },
		"dnet is not installed there":                         func(l *lab, _ *Options) { check(l.t, os.Remove(l.path("host3/version"))) },
		"does not run under systemd":                          func(l *lab, _ *Options) { check(l.t, os.RemoveAll(l.path("host3/run/systemd"))) },
		"server4: ssh: No route to host":                      func(_ *lab, o *Options) { o.Hosts = append(o.Hosts, "server4") },
		"host 3: a host is":                                   func(_ *lab, o *Options) { o.Hosts = append(o.Hosts, "-oProxyCommand=x") },
	} {
		t.Run(says, func(t *testing.T) {
			l, o := newOlderCluster(t)
			prepare(l, &o)

			l.wantUpgradeToFail(o, says)
			l.wantChanges()
		})
	}
}

// A host reports its ID only while its daemon runs.
func TestUpgradeDoesNotAdviseANamedHostThatIsDown(t *testing.T) {
	t.Parallel()
	l, o := newOlderCluster(t)
	check(t, os.Remove(l.path("host3/running")))

	check(t, Upgrade(t.Context(), o))
	l.wantAllUpgraded()
	if out := l.out.String(); strings.Contains(out, "to upgrade them too") {
		t.Errorf("the run says:\n%s", out)
	}
}

func TestUpgradeSkipsNoRelease(t *testing.T) {
	t.Parallel()
	l, o := newOlderCluster(t)
	l.write("packages/libnetwork-dnet_0.12.0_amd64.deb", "0.12.0\n")
	install := func(name, release string) {
		l.write(name+"/version", release+"\n")
		l.write(name+"/running", release+"\n")
	}
	install("host1", "0.11.0~git1.a")
	install("host2", "0.11.0")
	install("host3", "0.10.0")

	l.wantUpgradeToFail(o, "deploy@server3: it has dnet 0.10.0, which cannot share a cluster with 0.12.0; upgrade it to 0.11.0 first")
	withoutHost3 := o
	withoutHost3.Hosts = []string{"server2"}
	l.wantUpgradeToFail(withoutHost3, `host "host3": it has dnet 0.10.0`)
	l.wantChanges()

	install("host3", "0.11.0")
	check(t, Upgrade(t.Context(), o))
	l.wantChanges("1 install", "1 restart", "2 install", "2 restart", "3 install", "3 restart")
}
