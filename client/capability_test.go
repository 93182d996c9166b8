package client_test

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// A daemon ignores fields that it does not know, so the client must not send it one.
func TestNewFieldsNeedADaemonThatHasThem(t *testing.T) {
	current, err := os.ReadFile("../httpapi/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	earlier := strings.NewReplacer(`"floating"`, `"a"`, `"keep_open"`, `"b"`).Replace(string(current))
	calls := map[string]func(c *client.Client, set bool) error{
		"create a floating service": func(c *client.Client, set bool) error {
			_, err := c.CreateBalancedService(t.Context(), httpapi.BalancedServiceCreate{Name: "web", Floating: set})
			return err
		},
		"make a service floating": func(c *client.Client, set bool) error {
			return c.UpdateBalancedService(t.Context(), "web", httpapi.BalancedServiceUpdate{Floating: &set})
		},
		"keep addresses open": func(c *client.Client, set bool) error {
			var policy httpapi.PolicyCreate
			policy.Egress = &httpapi.EgressRule{KeepOpen: map[bool]string{true: "1h"}[set]}
			_, err := c.CreatePolicy(t.Context(), policy)
			return err
		},
	}
	for name, call := range calls {
		for _, daemon := range []struct {
			description  string
			set, refused bool
		}{{string(current), true, false}, {earlier, false, false}, {earlier, true, true}} {
			var posted atomic.Bool
			err := call(over(t, func(w http.ResponseWriter, req *http.Request) {
				answer := daemon.description
				if req.Method == http.MethodPost {
					answer = `"id"`
					posted.Store(true)
				}
				_, _ = io.WriteString(w, answer)
			}), daemon.set)
			if posted.Load() == daemon.refused || (err != nil) != daemon.refused || (err != nil && !errors.Is(err, cnm.Unsupported)) {
				t.Errorf("%s, field set %v: sent %v with error %v, want refused %v", name, daemon.set, posted.Load(), err, daemon.refused)
			}
		}
	}
}
