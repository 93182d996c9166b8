package service

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
)

// TestAsk checks servers that answer well, badly, with something else, and not at all.
func TestAsk(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/ready", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/ill", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })
	mux.HandleFunc("/slow", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	server := httptest.NewServer(mux)
	defer server.Close()
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close() //nolint:errcheck // nothing to lose
	go func() {
		for {
			conn, err := other.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Write([]byte(strings.Repeat("x", 1000)))
			_ = conn.Close()
		}
	}()
	to := server.Listener.Addr().String()
	f := &Feature{Options: Options{Container: dialer{to: &to}}}
	ask := func(check string) error {
		limit := time.Hour
		if strings.HasSuffix(check, "/slow") { // the only check that is to time out
			limit = 200 * time.Millisecond
		}
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		return f.runHealthCheck(ctx, &cnm.Network{}, "", []netip.Addr{netip.MustParseAddr("127.0.0.1")}, check)
	}
	for check, says := range map[string]string{
		"tcp:80": "", "http:80/ready": "", "http:80/ill": "status 503", "http:80/slow": "i/o timeout", "http:80": "status 404",
	} {
		if err := ask(check); (err == nil) != (says == "") || (err != nil && !strings.Contains(err.Error(), says)) {
			t.Errorf("%s: %v, want %q", check, err, says)
		}
	}
	to = other.Addr().String()
	if err := ask("http:80"); err == nil || !strings.Contains(err.Error(), "not HTTP") {
		t.Errorf("a server of something else: %v", err)
	}
	to = server.Listener.Addr().String()
	unknown := cnm.HealthCheck{Protocol: "grpc", Port: 80, Path: "/ready"}
	if err := f.runParsedCheck(t.Context(), &cnm.Network{}, "", []netip.Addr{netip.MustParseAddr("127.0.0.1")}, unknown); err == nil {
		t.Error("a check of an unknown type passes as HTTP")
	}
}

// TestExecOnlyOnLocalNetworks checks the last guard, for a record that has passed all others.
func TestExecOnlyOnLocalNetworks(t *testing.T) {
	for name, c := range map[string]struct {
		network *cnm.Network
		runs    bool
	}{"local": {&cnm.Network{Scope: cnm.Local}, true}, "cluster": {&cnm.Network{Scope: cnm.Global}, false}, "deleted": {nil, false}} {
		programs := &runner{}
		f := &Feature{Options: Options{Container: programs}}
		err := f.runHealthCheck(t.Context(), c.network, "", nil, "exec:/bin/true")
		if programs.ran != c.runs || (err == nil) != c.runs {
			t.Errorf("%s network: ran %t with error %v, want %t", name, programs.ran, err, c.runs)
		}
	}
}

// runner records whether it was asked to run a program.
type runner struct {
	kernel.Container
	ran bool
}

func (r *runner) Run(context.Context, string, []string) error {
	r.ran = true
	return nil
}

// dialer connects to one address, whatever it is asked for.
type dialer struct {
	kernel.Container
	to *string
}

func (d dialer) Dial(ctx context.Context, _, network, _ string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, *d.to)
}

func TestParseHealthCheck(t *testing.T) {
	for _, text := range []string{"", "tcp", "tcp:", "tcp:0", "tcp:65536", "tcp:80/x", "udp:53", "http:80/a b", "http:x/", "http:80/\r\nHost: y", "exec:", "exec:true", "exec:/bin/true\n"} {
		if _, err := cnm.ParseHealthCheck(text); err == nil {
			t.Errorf("%q is taken for a check", text)
		}
	}
}
