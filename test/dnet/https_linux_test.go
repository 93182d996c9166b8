package dnet

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestHTTPSGuide types the guide's commands, each on the machine in its prompt, and then cuts the power of the address's holder.
func TestHTTPSGuide(t *testing.T) {
	kerneltest.NeedLong(t)
	beside(t, 3)
	page, err := os.ReadFile("../../docs/guides/https.md")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := exec.LookPath("caddy"); err != nil {
		t.Fatal(err)
	}
	hosts, dir := newCluster(t, 3), t.TempDir()
	client := outside(t, hosts[0])
	caddyfile := regexp.MustCompile("(?s)```caddyfile\n(.*?)```").FindSubmatch(page)[1]
	if err := os.WriteFile(filepath.Join(dir, "Caddyfile"), caddyfile, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, m := range hosts {
		t.Cleanup(func() { m.start(); _, _ = m.typed("dnet rm --force $(dnet ps -q)") }) // a host may have none
	}
	var requests []string
	for _, line := range regexp.MustCompile(`(?m)^(host[1-3]|client)\$ (.*)$`).FindAllStringSubmatch(string(page), -1) {
		if line[1] == "client" {
			requests = append(requests, line[2])
			continue
		}
		// The hosts share the files that the guide copies, and each Caddy has its own data.
		script := fmt.Sprintf("env -C %[1]s XDG_DATA_HOME=%[1]s/%[2]s XDG_CONFIG_HOME=%[1]s/%[2]s %[3]s", dir, line[1], line[2])
		if out, err := hosts[line[1][4]-'1'].typed(script); err != nil {
			t.Fatalf("%s: %v: %s", line[0], err, out)
		}
	}
	if len(requests) != 2 {
		t.Fatalf("the client's commands are %q", requests)
	}
	served := func() error {
		return kerneltest.Do(client, func() error {
			for i := range 12 {
				site, curl := []string{"blog", "store"}[i%2], exec.Command("sh", "-c", requests[i%2]+" --silent --show-error --noproxy '*' --max-time 3")
				curl.Dir = dir
				if out, err := curl.CombinedOutput(); err != nil || strings.TrimSpace(string(out)) != site {
					return fmt.Errorf("%s answers %q: %w", site, out, err)
				}
			}
			return nil
		})
	}
	hosts[0].says("proxy shop", "service", "ls", "--balanced")
	hosts[0].says("3/3", "service", "ls", "--balanced")
	hosts[0].await("both sites", served, hosts[0].daemon.log)
	holder := awaitHolder(hosts, floating4)
	port, survivor := fmt.Sprint("port", holder+1), hosts[(holder+1)%3]
	hosts[holder].unplug(port, true)
	defer hosts[holder].unplug(port, false)
	hosts[holder].stop(syscall.SIGKILL)
	survivor.await("both sites without the holder", served, survivor.daemon.log)
}
