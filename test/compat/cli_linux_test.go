package compat

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"regexp"
	"strings"
	"testing"

	"github.com/docker/libnetwork/api"
	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// callHandler is a CallFunc for a handler in the same process.
func callHandler(handler http.HandlerFunc) client.CallFunc {
	return func(method, path string, in any, _ map[string][]string) (io.ReadCloser, http.Header, int, error) {
		var body io.Reader
		if in != nil {
			body = bytes.NewReader(must(json.Marshal(in)))
		}
		request, response := httptest.NewRequest(method, path, body), httptest.NewRecorder()
		request.Header.Set("Content-Type", "application/json")
		handler(response, request)
		return io.NopCloser(response.Body), response.Header(), response.Code, nil
	}
}

func TestNetworkCli(t *testing.T) {
	c := newController(t, config.OptionDefaultNetwork("front"))
	sandbox := must(c.NewSandbox("app"))
	var out bytes.Buffer
	cli := client.NewNetworkCli(&out, &out, callHandler(api.NewHTTPHandler(c)))
	run := func(command, want string) {
		t.Helper()
		out.Reset()
		if err := cli.Cmd("tool", strings.Fields(command)...); err != nil || !regexp.MustCompile(want).Match(out.Bytes()) {
			t.Fatalf("%s: got %q, %v; want %s", command, &out, err, want)
		}
	}
	run("network create -d bridge --subnet 10.64.0.0/24 -o com.docker.network.driver.mtu=1400 front", `^\w{64}\n$`)
	run("service publish --alias www web.front", `^\w{64}\n$`)
	run("service attach app web", `^$`)
	check(t, kerneltest.Ping(sandbox.Key(), netip.MustParseAddr("10.64.0.1")))
	run("network create -d bridge --internal back", `^\w{64}\n$`)
	run("network ls -l", `^NETWORK ID +NAME +TYPE\n\w{12} +back +bridge\n$`)
	run("network ls -q --no-trunc", `^(\w{64}\n){2}$`)
	run(fmt.Sprintf("network info %.12s", must(c.NetworkByName("front")).ID()), `(?s)Name: front.*Name: web`)
	run("service ls -net front", `web +front +app +\w{12}\n$`)
	run("service info web.front", `Network: front`)
	run("service attach --help", `tool service attach \[OPTIONS\] CONTAINER`)
	for command, kind := range map[string]error{
		"network rm front": engine.Forbidden, "network rm missing": engine.NotFound, "service info web.back": engine.NotFound,
		"network create x --ipv6": engine.Invalid, "network create -o mtu x": engine.Invalid, "service unpublish .front": engine.Invalid, "volume": engine.Invalid,
	} {
		if err := cli.Cmd("tool", strings.Fields(command)...); !errors.Is(err, kind) {
			t.Errorf("%s: got %v, want %v", command, err, kind)
		}
	}
	run("service detach app web.front", `^$`)
	run("service unpublish web.front", `^$`)
	run("network rm back", `^$`)
	run("network ls -q", `^\w{12}\n$`)
}
