package membership_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
)

func TestOldHostCannotJoin(t *testing.T) {
	f := found(t)
	token := f.invite(t, time.Hour)
	body := fmt.Sprintf(`{"secret": %q, "id": "old", "name": "old", "address": "192.0.2.2", "roles": true, "reads": 7}`, token.Secret.String())

	web := http.Client{Transport: &http.Transport{TLSClientConfig: ca.ClientTLS(token.Authority), DisableKeepAlives: true}}
	answer, err := web.Post("https://"+f.at+"/join", "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(answer.Body)
	_ = answer.Body.Close()

	if err != nil || answer.StatusCode != http.StatusForbidden || !strings.Contains(string(text), "too old for a cluster of dnet "+cluster.Release+"; install") {
		t.Errorf("a host of 0.7.0 gets %s: %s, %v", answer.Status, text, err)
	}
}
