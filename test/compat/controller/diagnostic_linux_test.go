package controller_test

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/test/fixture"
)

func TestDiagnosticServer(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	free := fixture.Must[net.Listener](t)(net.Listen("tcp", "127.0.0.1:0"))
	port := free.Addr().(*net.TCPAddr).Port //nolint:errcheck // it listens by TCP
	fixture.OK(t, free.Close())
	address := free.Addr().String()
	get := func(path, host string) (string, int) {
		t.Helper()
		request := fixture.Must[*http.Request](t)(http.NewRequest(http.MethodGet, "http://"+address+path, nil))
		if host != "" {
			request.Host = host
		}
		answer, err := http.DefaultClient.Do(request)
		fixture.OK(t, err)
		defer answer.Body.Close() //nolint:errcheck // it is read
		return string(fixture.Must[[]byte](t)(io.ReadAll(answer.Body))), answer.StatusCode
	}
	for range 2 { // the second time it runs already, and then after it was stopped
		c.StartDiagnostic(port)
		c.StartDiagnostic(port)
		if !c.IsDiagnosticEnabled() {
			t.Fatal("the server is not enabled after its start")
		}
		for path, want := range map[string]string{"/help": "/records", "/ready": "OK", "/records": `"web"`, "/statistics": "{", "/stackdump": "goroutine"} {
			if got, status := get(path, ""); status != http.StatusOK || !strings.Contains(got, want) {
				t.Errorf("%s answers %d, %.200q; want %q", path, status, got, want)
			}
		}
		if _, status := get("/nothing", ""); status != http.StatusNotFound {
			t.Errorf("a page that is not there answers %d", status)
		}
		if _, status := get("/records", "evil.example"); status != http.StatusForbidden {
			t.Errorf("a page of another name answers %d", status)
		}
		c.StopDiagnostic()
		c.StopDiagnostic()
		if conn, err := net.Dial("tcp", address); err == nil || c.IsDiagnosticEnabled() {
			t.Errorf("the server goes on after its end: %v", conn)
		}
	}
}
