package setup

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestRepeatedSetupRestartsNothing(t *testing.T) {
	for name, c := range map[string]struct {
		d     dockerd
		noDNS bool
	}{"before 28": {}, "nftables": {d: dockerd{current: true, nftables: true}}, "--no-dns": {noDNS: true}} {
		o, h := Options{Root: t.TempDir()}, withAddresses("172.17.0.1")
		setUpOn(t, o, c.d, h)
		o.NoDNS = c.noDNS
		setUpOn(t, o, c.d, h)
		before, after := time.Now().Add(-time.Minute), time.Now()
		for _, started := range [][2]time.Time{{}, {after, after}, {before, after}, {after, before}} {
			c.d.started, h.daemonStarted = started[0], started[1]
			plan := setUpOn(t, o, c.d, h)
			daemon := strings.Contains(fmt.Sprint(plan.Activate), "dnet.service")
			if len(plan.Changes) > 0 || restartsDocker(plan) != started[0].Equal(before) || daemon != (started[1].Equal(before) && !c.noDNS) {
				t.Errorf("%s, started at %v: got %+v", name, started, plan)
			}
		}
	}
}

func TestUndoRestartsDockerAfterAnEarlierRemoval(t *testing.T) {
	for name, c := range map[string]struct {
		dockerd dockerd
		removal Options
	}{
		"DNS server":    {removal: Options{Undo: true}},
		"firewall mark": {removal: Options{Undo: true}, dockerd: dockerd{current: true, nftables: true}},
		"--no-dns":      {removal: Options{NoDNS: true}},
	} {
		root, h := t.TempDir(), withAddresses("172.17.0.1")
		setUpOn(t, Options{Root: root}, c.dockerd, h)
		c.removal.Root = root
		setUpOn(t, c.removal, dockerd{}, h)

		undo := Options{Root: root, Undo: true}
		if plan := setUpOn(t, undo, dockerd{started: time.Now().Add(-time.Minute)}, h); !restartsDocker(plan) {
			t.Errorf("%s: Docker keeps the removed setting: %+v", name, plan)
		}
		if plan := setUpOn(t, undo, dockerd{started: time.Now()}, h); restartsDocker(plan) {
			t.Errorf("%s: Docker restarts a second time: %+v", name, plan)
		}
	}
}

func TestUndoIgnoresTheUsersEditOfDockersSettings(t *testing.T) {
	root, d := t.TempDir(), dockerd{current: true, started: time.Now().Add(-time.Minute)}
	setUpWith(t, Options{Root: root}, d)
	write(t, root, map[string]string{settingsFile: `{"debug": true}`})
	if plan := setUpWith(t, Options{Root: root, Undo: true}, d); restartsDocker(plan) {
		t.Errorf("got %+v", plan)
	}
}

// withAddresses returns a host that has the address bridge on docker0, and the other addresses on other links.
func withAddresses(bridge string, others ...string) (h host) {
	for _, text := range append([]string{bridge}, others...) {
		h.addresses = append(h.addresses, netip.MustParseAddr(text))
	}
	h.bridge = h.addresses[:1]
	return h
}

func TestDocker0Moves(t *testing.T) {
	const was, is = "172.17.0.1", "10.201.0.1"
	type files map[string]string
	for name, c := range map[string]struct {
		before, edited   files
		host             host
		dockerd          dockerd
		dns              netip.Addr
		config, settings string
	}{
		"moved":                  {host: withAddresses(is), config: is, settings: is},
		"after an upgrade to 28": {host: withAddresses(is), dockerd: dockerd{current: true}, config: is, settings: is},
		"before Docker restarts": {edited: files{settingsFile: `{"bip": "` + is + `/24", "dns": ["` + was + `"]}`}, host: withAddresses(was), config: is, settings: is},
		"with a second server":   {edited: files{settingsFile: `{"dns": ["` + was + `", "192.0.2.53"]}`}, host: withAddresses(is), config: is, settings: is},
		"to another link":        {host: withAddresses("198.18.0.1", is), dns: netip.MustParseAddr(is), config: is, settings: is},
		"still on another link":  {host: withAddresses(is, was), config: was, settings: was},
		"asked for again":        {host: withAddresses(is), dns: testDNS(), config: was, settings: was},
		"Docker has not started": {host: host{addresses: withAddresses(is).addresses}, config: was, settings: was},
		"the user's address":     {before: files{configFile: "[dnet]\ndns = \"" + was + "\"\n"}, host: withAddresses(is), config: was, settings: was},
		"the user's entry":       {before: files{settingsFile: `{"dns": ["` + was + `"]}`}, host: withAddresses(is), config: is, settings: was},
	} {
		root := t.TempDir()
		write(t, root, c.before)
		setUpOn(t, Options{Root: root}, dockerd{}, withAddresses(was))
		write(t, root, c.edited)
		o := Options{Root: root, DNS: c.dns}
		plan := setUpOn(t, o, c.dockerd, c.host)
		config, settings := read(root, configFile), read(root, settingsFile)
		if !strings.Contains(config, c.config) || strings.Count(config, "dns =") != 1 || !strings.Contains(settings, `"`+c.settings+`"`) || restartsDocker(plan) != (c.settings == is) {
			t.Errorf("%s: got %q and %q, and runs %q", name, config, settings, plan.Activate)
		}
		if plan := setUpOn(t, o, c.dockerd, c.host); len(plan.Changes) > 0 {
			t.Errorf("%s: a third setup changes %v", name, plan.Changes)
		}
	}
}

func TestModulesOfIPTablesLegacy(t *testing.T) {
	for _, c := range []struct {
		backend       string
		legacy, loads bool
	}{{"", true, true}, {"iptables", true, true}, {"iptables-legacy", false, true}, {"", false, false}, {"nftables", true, false}} {
		root, d, h := t.TempDir(), dockerd{current: true}, host{legacy: c.legacy, unloaded: []string{"ip6_tables"}}
		write(t, root, map[string]string{configFile: fmt.Sprintf("[daemon]\nfirewallbackend = %q\n[dnet]\nplugin = 'dnet'\n", c.backend)})
		want := map[bool]string{false: "[]", true: "[[modprobe -a ip6_tables] [systemctl try-restart dnet.service]]"}[c.loads]
		if plan := setUpOn(t, Options{Root: root}, d, h); fmt.Sprint(plan.Activate) != want || strings.HasSuffix(read(root, modulesFile), "\nip_tables\nip6_tables\n") != c.loads {
			t.Errorf("%+v: got %+v", c, plan)
		}
		h.unloaded = nil
		if plan := setUpOn(t, Options{Root: root}, d, h); len(plan.Changes)+len(plan.Activate) > 0 {
			t.Errorf("%+v: a second setup has %+v", c, plan)
		}
		setUp(t, Options{Root: root, Undo: true})
		if read(root, modulesFile) != "" {
			t.Errorf("%+v: undo leaves the file", c)
		}
	}
}

func TestOldPodman(t *testing.T) {
	for version, old := range map[string]bool{"4.9.3": true, "5.1.2": true, "5.2.0": false, "5.10.0": false, "6.0.0-dev": false, "": false} {
		var plan Plan
		plan.notePodman("podman version " + version + "\n")
		if notes(&plan, "After=dnet.service") != old {
			t.Errorf("%q: got %q", version, plan.Notes)
		}
	}
}
