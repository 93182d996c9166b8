package egress

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// TestRealClientsReachOnlyTheirSite runs curl, Go, Python, Node.js, Git and apt against two sites at one address, by HTTPS and
// HTTP, and by IPv4 and IPv6. The names are in example.com, for which the test server has a certificate.
func TestRealClientsReachOnlyTheirSite(t *testing.T) {
	kerneltest.NeedLong(t)
	t.Parallel()
	s, dir := newSite(t, ""), t.TempDir()
	var strays atomic.Int64
	files := testhost.Repositories(t)
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.Host, "other") {
			strays.Add(1)
		}
		files.ServeHTTP(w, r)
	})
	s.serveHTTP(8080, handler)
	certificate, goClient := filepath.Join(dir, "certificate.pem"), filepath.Join(dir, "get")
	fixture.OK(t, os.WriteFile(certificate, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.serveHTTP(443, handler).Certificate().Raw}), 0o600))
	if out, err := exec.Command("go", "build", "-o", goClient, "./testdata/get").CombinedOutput(); err != nil {
		t.Fatalf("build the Go client: %v: %s", err, out)
	}

	// scripts/install-conda installs Node.js.
	path := "PATH=/usr/bin:" + filepath.Join(fixture.Must[string](t)(os.UserCacheDir()), "libnetwork-conda/web/bin") + ":" + os.Getenv("PATH")
	want := func(c *engine.Container, answer string, hosts ...string) {
		for _, host := range hosts {
			for _, url := range []string{"https://" + host + ".example.com", "http://" + host + ".example.com:8080"} {
				out, err := c.Command(t.Context(), "env", "-i", path, "HOME="+t.TempDir(), "bash", "testdata/sites.sh", url, certificate, goClient).CombinedOutput()
				if len(regexp.MustCompile(fmt.Sprintf(`(?m)^\w+ %s`, answer)).FindAll(out, -1)) != 6 || err != nil {
					t.Errorf("%s fetches %s; want %q from each client: %v\n%s", c.ID(), url, answer, err, out)
				}
			}
		}
	}

	s.create("names", "app=build", "four.example.com", "six.example.com")
	others := []engine.ContainerOption{engine.WithHost("other4.example.com", kerneltest.RemoteIPv4), engine.WithHost("other6.example.com", kerneltest.RemoteIPv6)}
	build := s.add("build", "build", others...)
	want(build, "yes", "four", "six")
	want(build, "no: .*(?i:reset|Could not handshake|Connection failed)", "other4", "other6") // apt does not say "reset"
	if strays.Load() > 0 {
		t.Errorf("%d requests for the other site have arrived", strays.Load())
	}

	want(s.add("free", "free", others...), "yes", "other4", "other6")
}
