package setup

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const settingsFile, configFile = "etc/docker/daemon.json", "etc/default/libnetwork.toml"

func testDNS() netip.Addr { return netip.MustParseAddr("172.17.0.1") }

func write(t *testing.T, root string, files map[string]string) {
	t.Helper()
	for path, text := range files {
		path = filepath.Join(root, path)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func read(root, path string) string {
	text, _ := os.ReadFile(filepath.Join(root, path)) // a missing file is empty
	return string(text)
}

func setUp(t *testing.T, o Options) *Plan {
	t.Helper()
	return setUpWith(t, o, findDockerd(t.Context(), o))
}

func setUpWith(t *testing.T, o Options, d dockerd) *Plan {
	t.Helper()
	return setUpOn(t, o, d, host{})
}

func setUpOn(t *testing.T, o Options, d dockerd, h host) *Plan {
	t.Helper()
	o.Config = configFile
	plan, err := planDocker(o, d, h)
	if err == nil {
		err = plan.Apply()
	}
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

func restartsDocker(p *Plan) bool { return strings.Contains(fmt.Sprint(p.Activate), "docker.service") }

func notes(p *Plan, text string) bool { return strings.Contains(strings.Join(p.Notes, "\n"), text) }

func TestCurrentDockerNeedsNoSettings(t *testing.T) {
	root := t.TempDir()
	plan := setUpWith(t, Options{Root: root}, dockerd{current: true})
	if config := read(root, configFile); read(root, settingsFile) != "" || restartsDocker(plan) || strings.Contains(config, "dns") || !strings.Contains(config, "plugin") {
		t.Errorf("got %+v", plan)
	}
	if plan = setUpWith(t, Options{Root: root}, dockerd{current: true, nftables: true}); !restartsDocker(plan) || strings.Contains(read(root, settingsFile), "dns") {
		t.Errorf("with nftables: got %+v", plan)
	}
}

func TestCurrentDockerOnAHostThatIsSetUp(t *testing.T) {
	root, current := t.TempDir(), dockerd{current: true}
	setUp(t, Options{Root: root, DNS: testDNS()})
	config := read(root, configFile)
	if plan := setUpWith(t, Options{Root: root}, current); len(plan.Changes) > 0 || restartsDocker(plan) || !notes(plan, "--no-dns") {
		t.Errorf("got %+v, want only the offer", plan)
	}
	// Running containers still ask the daemon, so its setting stays.
	if plan := setUp(t, Options{Root: root, NoDNS: true}); read(root, settingsFile) != "" || read(root, configFile) != config || !restartsDocker(plan) {
		t.Errorf("--no-dns: got %+v", plan)
	}
	if plan := setUpWith(t, Options{Root: root}, current); len(plan.Changes)+len(plan.Notes) > 0 {
		t.Errorf("afterwards: got %+v", plan)
	}
	setUpWith(t, Options{Root: root, DNS: testDNS()}, current)
	if !strings.Contains(read(root, settingsFile), "172.17.0.1") {
		t.Error("--dns is ignored")
	}
}

func TestUsersDNSEntryStays(t *testing.T) {
	const settings = `{"dns": ["172.17.0.1"]}`
	root := t.TempDir()
	write(t, root, map[string]string{settingsFile: settings})
	for _, o := range []Options{{DNS: testDNS()}, {}, {NoDNS: true}, {Undo: true}} {
		o.Root = root
		setUp(t, o)
		if read(root, settingsFile) != settings {
			t.Fatalf("%+v leaves %q", o, read(root, settingsFile))
		}
	}
	if config := read(root, configFile); config != "" {
		t.Errorf("undo leaves %q", config)
	}
}

func TestFlagsOfDockerd(t *testing.T) {
	for flags, file := range map[string]string{
		"--dns 192.0.2.53":           "",
		"--dns=192.0.2.53":           "",
		"--dns-search example.org":   settingsFile,
		"--config-file /srv/d.json":  "srv/d.json",
		"--config-file=/srv/d2.json": "srv/d2.json",
	} {
		root := t.TempDir()
		write(t, root, map[string]string{"run/docker.pid": "7\n", "proc/7/cmdline": strings.ReplaceAll("dockerd "+flags+" ", " ", "\x00")})
		plan := setUp(t, Options{Root: root, DNS: testDNS()})
		if (file != settingsFile && read(root, settingsFile) != "") || strings.Contains(read(root, file), "172.17.0.1") == (file == "") || notes(plan, "own DNS servers") != (file == "") {
			t.Errorf("%s: got %+v", flags, plan)
		}
	}
}

func TestByteOrderMarks(t *testing.T) {
	const config = byteOrderMark + "[dnet]\nloglevel = \"warn\"\n"
	for _, settings := range []string{byteOrderMark + `{"a":1}`, "\xff\xfe{\x00\"\x00a\x00\"\x00:\x001\x00}\x00", "\xfe\xff\x00{\x00\"\x00a\x00\"\x00:\x001\x00}"} {
		root := t.TempDir()
		write(t, root, map[string]string{settingsFile: settings, configFile: config})
		setUp(t, Options{Root: root, DNS: testDNS()})
		if got := read(root, settingsFile); !strings.HasPrefix(got, "{\n  \"a\": 1,\n  \"dns\"") {
			t.Errorf("%q becomes %q", settings, got)
		}
		if got := read(root, configFile); strings.Count(got, "[dnet]") != 1 || !strings.Contains(got, "plugin") {
			t.Errorf("the configuration becomes %q", got)
		}
		setUp(t, Options{Root: root, Undo: true})
		if read(root, configFile) != config {
			t.Errorf("undo leaves %q", read(root, configFile))
		}
	}
}

func TestAskDocker(t *testing.T) {
	for version, current := range map[string]bool{"1.41": false, "1.47": false, "1.48": true, "1.100": true} {
		replies := map[string]string{
			"/version": `{"ApiVersion": "` + version + `"}`, "/info": `{"FirewallBackend": {"Driver": "nftables+firewalld"}}`,
			"/networks": `[{"Name": "shop", "Driver": "bridge"}, {"Name": "attic", "Driver": "macvlan"}]`,
		}
		socket := filepath.Join(t.TempDir(), "s")
		listener, err := net.Listen("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = fmt.Fprint(w, replies[r.URL.Path]) })) //nolint:errcheck // it ends with the listener
		var d dockerd
		if err := errors.Join(d.ask(t.Context(), socket), listener.Close()); err != nil || d.current != current || !d.nftables || !slices.Equal(d.detached, []string{"attic"}) {
			t.Errorf("%s: got %+v, %v", version, d, err)
		}
		if plan := setUpWith(t, Options{Root: t.TempDir(), DNS: testDNS()}, d); !notes(plan, "attic") {
			t.Errorf("%s: the macvlan network is not named: %q", version, plan.Notes)
		}
	}
}
