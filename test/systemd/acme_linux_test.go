package systemd

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	siteName  = "shop.example.com"
	notesName = "notes.example.com"
	wikiName  = "wiki.example.com"
	// caName is the host name of the proxies' default CA. The LAN's DNS server points it at Pebble, so that the guide's
	// commands work unchanged.
	caName = "acme-v02.api.letsencrypt.org"
	// Pebble listens on the loopback interface of the test's own namespace.
	pebbleAPI, pebbleManagement = "127.0.0.1:14000", "127.0.0.1:15000"
)

// authority simulates the internet for the HTTPS guide: a DNS server, and Pebble as the CA. Pebble validates each challenge
// at the site's address.
type authority struct {
	// home is the client's home directory. It holds ca.crt, the TLS certificate of the CA's own server, and root.crt, the
	// root of the certificates that the CA issues.
	home string
	site atomic.Pointer[string]
	// issued counts the certificates that the CA has issued.
	issued atomic.Int32
}

func newAuthority(t *testing.T, client reader) *authority {
	a := &authority{home: client.home}
	a.point(t, outsideAnswer)
	serveNames(t, func(name string) string {
		if slices.Contains([]string{siteName + ".", notesName + ".", wikiName + "."}, strings.ToLower(name)) {
			return *a.site.Load()
		}
		return outsideAnswer
	})
	out, err := client.run("client", "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ca.key -out ca.crt -subj /CN=ca -addext subjectAltName=IP:127.0.0.1,DNS:"+caName)
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	check(t, os.WriteFile(a.file("pebble.json"), fmt.Appendf(nil, `{"pebble": {"listenAddress": %q, "managementListenAddress": %q,
		"certificate": "ca.crt", "privateKey": "ca.key", "httpPort": 80, "tlsPort": 443}}`, pebbleAPI, pebbleManagement), 0o600))
	var log strings.Builder
	pebble := exec.Command("pebble", "-config", "pebble.json", "-dnsserver", testhost.Router+":53")
	pebble.Dir, pebble.Env = a.home, []string{"PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "PEBBLE_AUTHZREUSE=0"}
	pebble.Stdout, pebble.Stderr, pebble.SysProcAttr = &log, &log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(t, pebble.Start())
	t.Cleanup(func() {
		_, _ = pebble.Process.Kill(), pebble.Wait()
		if strings.Contains(log.String(), "INVALID") {
			t.Error("a challenge has failed, which a public CA counts against a rate limit")
		}
		if t.Failed() {
			t.Log(log.String())
		}
	})
	await(t, "Pebble's root", func() error {
		_, err := client.run("client", "curl -fs --cacert ca.crt -o root.crt https://"+pebbleManagement+"/roots/0")
		return err
	})
	a.serve(t)
	return a
}

func (a *authority) file(name string) string { return filepath.Join(a.home, name) }

// point makes the sites' names resolve to an address, for both the CA and the client.
func (a *authority) point(t *testing.T, address string) {
	a.site.Store(&address)
	config := fmt.Appendf(nil, "cacert = root.crt\nresolve = %s:443:%s\n", siteName, address)
	check(t, os.WriteFile(a.file(".curlrc"), config, 0o600))
}

// serve proxies requests for the CA to Pebble, which serves its ACME directory at a different path.
func (a *authority) serve(t *testing.T) {
	testhost.IP(t, "address", "add", outsideAnswer+"/32", "dev", "lan")
	listener, err := net.Listen("tcp", outsideAnswer+":443")
	check(t, err)
	server := &http.Server{ReadHeaderTimeout: limit, Handler: &httputil.ReverseProxy{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}, //nolint:gosec // the test's own process
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host, r.Out.URL.Path = "https", pebbleAPI, strings.Replace(r.In.URL.Path, "/directory", "/dir", 1)
			if strings.HasPrefix(r.In.URL.Path, "/finalize-order/") {
				a.issued.Add(1)
			}
		},
	}}
	t.Cleanup(func() { _ = server.Close() })
	go server.ServeTLS(listener, a.file("ca.crt"), a.file("ca.key")) //nolint:errcheck // it ends with Close
}

// pullTool builds a container image from a conda-forge program. The image trusts the certificate of the CA's server.
func (a *authority) pullTool(t *testing.T, h *host, name, command string) {
	cache, err := os.UserCacheDir()
	check(t, err)
	image := "/images/" + name
	h.Run(t, "cp -a /images/nginx "+image+"; chmod 1777 "+image+"/tmp; mkdir -p "+image+"/etc/ssl/certs")
	copyFiles(t, filepath.Join(cache, "libnetwork-conda/https/bin", name), h.file(image+"/bin"))
	copyFiles(t, a.file("ca.crt"), h.file(image+"/etc/ssl/certs/ca-certificates.crt"))
	h.pull(t, name, command, "SIGTERM")
	h.Run(t, "rm -r "+image)
}
