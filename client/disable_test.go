package client_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/docker/libnetwork/client"
)

func TestDisableMemberReport(t *testing.T) {
	for body, want := range map[string]string{"{}": "", `{"warnings": ["late"]}`: "late"} {
		daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
		t.Cleanup(daemon.Close)
		c, err := client.New("tcp://" + daemon.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if report, err := c.DisableMemberReport(t.Context(), "web1"); err != nil || strings.Join(report.Warnings, "") != want {
			t.Errorf("%q: got %+v, %v", body, report, err)
		}
	}
}
