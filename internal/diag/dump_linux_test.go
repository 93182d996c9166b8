package diag_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/bundle"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func encoded(t testing.TB, value any) string {
	t.Helper()
	return string(fixture.Must[[]byte](t)(json.Marshal(value)))
}

// unpacked returns the files of a bundle.
func unpacked(t testing.TB, o diag.Options) map[string]string {
	t.Helper()
	var out bytes.Buffer
	fixture.OK(t, bundle.Dump(t.Context(), o, &out))
	files := make(map[string]string)
	archive := tar.NewReader(fixture.Must[*gzip.Reader](t)(gzip.NewReader(&out)))
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		fixture.OK(t, err)
		name, inside := strings.CutPrefix(header.Name, "libnetwork/")
		if !inside || files[name] != "" {
			t.Errorf("file %q is outside of the folder, or there twice", header.Name)
		}
		files[name] = string(fixture.Must[[]byte](t)(io.ReadAll(archive)))
	}
}

func TestDump(t *testing.T) {
	p := diagtest.NewHost(t)
	files := unpacked(t, p.Options())
	if files["errors.txt"] != "" {
		t.Errorf("errors:\n%s", files["errors.txt"])
	}
	bridge := p.Bridge()
	for name, words := range map[string][]string{
		"info.json":                      {p.Engine.ID(), `"version": "test"`},
		"config.json":                    {p.DataDir, p.Namespace},
		"records.json":                   {p.Network.ID, p.Sandbox.ID},
		"statistics.json":                {"join endpoint"},
		"events.json":                    {`"create"`, `"join"`},
		"differences.json":               {""},
		"addresses.json":                 {`"gateway"`},
		"findings.json":                  {`"ip-forwarding"`},
		"goroutines.txt":                 {"goroutine "},
		"build.txt":                      {"go1."},
		"host/network.txt":               {"link " + bridge + " bridge mtu 1500 up", "route 0.0.0.0/0 via " + kerneltest.NeighborIPv4, "address " + kerneltest.HostIPv4},
		"host/machine.json":              {"ip_forward", `"Release"`, "nftables"},
		"host/filter.txt":                {"table inet libnetwork-", "inbound ipv4 " + bridge + " published", "publish tcp 0.0.0.0:8080"},
		"host/intents.txt":               {"inbound ipv4 " + bridge + " published", "publish udp [::]:8080"},
		"host/nft.txt":                   {"map inbound4"},
		"host/iptables.txt":              {""},
		"host/resolv.conf":               {"nameserver 192.0.2.2"},
		"containers/web/network.txt":     {"link eth0 veth", "route 0.0.0.0/0 via "},
		"containers/web/statistics.json": {"RxBytes", "resolver"},
		"containers/web/sockets.json":    {"127.0.0.11"},
		"containers/web/resolv.conf":     {"127.0.0.11"},
		"containers/web/hosts":           {"localhost"},
	} {
		content, found := files[name]
		if !found && words[0] != "" {
			t.Errorf("%s: is missing", name)
		}
		for _, word := range words {
			if !strings.Contains(content, word) {
				t.Errorf("%s: without %q:\n%.2000s", name, word, content)
			}
		}
	}
}

func TestDumpHasNoSecrets(t *testing.T) {
	kerneltest.RequireRoot(t)
	const secret = "correct-horse"
	m := diagtest.NewMachine(t, kerneltest.NewNamespace(t), engine.Config{})
	url := "https://me:" + secret + "@example.org/"
	m.CreateNetwork(t, engine.Network{Name: "web", Labels: map[string]string{"api-token": secret, "url": url}})
	labels := map[string]any{"password": secret, "nested": map[string]any{"authKey": secret}}
	sb := fixture.Must[*engine.Sandbox](t)(m.Engine.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: "web", Labels: labels}))
	if err := m.Engine.EditContainer(t.Context(), sb, func(sb *engine.Sandbox, _ []*engine.Endpoint) {
		sb.Runtime.Labels, sb.Runtime.Listing = map[string]string{"basicauth.users": secret}, &cnm.Listing{Labels: map[string]string{"header": secret}}
	}); err != nil {
		t.Fatal(err)
	}
	o := m.Options()
	o.Settings = map[string]any{"Labels": []string{"com.docker.network.driver.token=" + secret}, "Stores": []any{map[string]string{"Address": url}}, "Password": secret}
	for name, content := range unpacked(t, o) {
		if strings.Contains(content, secret) {
			t.Errorf("%s has the secret", name)
		}
	}
}

// A source that fails is named, and the rest is there.
func TestDumpOfWhatIsBroken(t *testing.T) {
	p := diagtest.NewHost(t)
	diagtest.Shell(t, p.Namespace, "umount -l "+p.Engine.Key(p.Sandbox))
	fixture.OK(t, os.Remove(filepath.Join(p.RunDir, "resolv.conf")))
	files := unpacked(t, p.Options())
	for _, want := range []string{"containers/web/network.txt: ", "host/resolv.conf: "} {
		if !strings.Contains(files["errors.txt"], want) {
			t.Errorf("errors without %q:\n%s", want, files["errors.txt"])
		}
	}
	for _, name := range []string{"records.json", "host/network.txt", "findings.json", "containers/web/hosts"} {
		if files[name] == "" {
			t.Errorf("%s is missing", name)
		}
	}
}

// full is a disk with room for some bytes.
type full struct{ room int }

func (f *full) Write(p []byte) (int, error) {
	if f.room -= len(p); f.room < 0 {
		return 0, errors.New("no space left")
	}
	return len(p), nil
}

func TestDumpToAFullDisk(t *testing.T) {
	p := diagtest.NewHost(t)
	if err := bundle.Dump(t.Context(), p.Options(), &full{1000}); err == nil || !strings.Contains(err.Error(), "no space left") {
		t.Errorf("error %v", err)
	}
}
