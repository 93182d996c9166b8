package consul_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/consul"
)

// A commit that the server keeps refusing ends with the server's reason.
func TestRefusedCommitEnds(t *testing.T) {
	t.Parallel()
	for reason, c := range map[string]struct {
		status  int
		body    string
		kind    cnm.Kind
		timeout time.Duration
	}{
		"Permission denied": {http.StatusConflict, `{"Errors":[{"OpIndex":0,"What":"Permission denied"}]}`, cnm.Forbidden, 0},
		"sentinel":          {http.StatusConflict, `{"Errors":[{"OpIndex":0,"What":"sentinel"}]}`, cnm.Internal, 0},
		"ACL not found":     {http.StatusForbidden, "ACL not found", cnm.Forbidden, 0},
		"too large":         {http.StatusRequestEntityTooLarge, "too large", cnm.Exhausted, 0},
		"raft apply failed": {http.StatusInternalServerError, "raft apply failed", cnm.Unavailable, 6 * time.Second},
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				switch {
				case r.Method == http.MethodGet:
					w.Header().Set("X-Consul-LastContact", "0")
					w.WriteHeader(http.StatusNotFound)
				case strings.Contains(string(body), "refused-key"):
					http.Error(w, c.body, c.status)
				default: // the empty commit that fences off a failed one
					_, _ = io.WriteString(w, `{"Results":[{"KV":{"ModifyIndex":1}}]}`)
				}
			}))
			defer server.Close()
			s := open(t, server.Listener.Addr().String(), consul.Options{Timeout: c.timeout})
			err := s.Update(t.Context(), func(tx cnm.Tx) error { return tx.Put("refused-key", nil) })
			if !errors.Is(err, c.kind) || !strings.Contains(err.Error(), reason) {
				t.Errorf("error %v, want %q with the reason", err, c.kind)
			}
		})
	}
}
