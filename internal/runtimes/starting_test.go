package runtimes

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// stoppedContainer is a container that does not run, unless it has a state. Its name is its ID.
type stoppedContainer struct {
	name, network, state string
	// port is its exposed port, if the daemon knows its settings.
	port                string
	starting, connected bool
}

// serveStopped plays a Docker with the network "app", whose ID is "0123abcd".
func serveStopped(t *testing.T, all []stoppedContainer) *Containers {
	d, mux := NewContainers(filepath.Join(t.TempDir(), "s")), http.NewServeMux()
	var list []map[string]any
	connected := make(map[string]any)
	for _, c := range all {
		list = append(list, map[string]any{
			"Id": c.name, "State": cmp.Or(c.state, "exited"),
			"Names": []string{"/linking/" + c.name, "/" + c.name}, "NetworkSettings": map[string]any{"Networks": map[string]any{c.network: struct{}{}}},
		})
		if c.connected {
			connected["ep-"+c.name] = map[string]string{"Name": c.name}
		}
		if c.port != "" {
			d.settings[c.name] = settings{exposed: []string{c.port}}
		}
	}
	mux.HandleFunc("GET /containers/json", func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(list) })
	mux.HandleFunc("GET /networks/0123abcd", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(map[string]any{"Name": "app", "Containers": connected})
	})
	mux.HandleFunc("GET /containers/{id}/json", func(w http.ResponseWriter, r *http.Request) {
		if slices.ContainsFunc(all, func(c stoppedContainer) bool { return c.name == r.PathValue("id") && c.starting }) {
			<-r.Context().Done()
		}
		_, _ = fmt.Fprintf(w, `{"Id": %q}`, r.PathValue("id"))
	})
	listener, err := net.Listen("unix", d.api.Socket())
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	d.followed.Store(true)
	d.answerTime = time.Second
	return d
}

func TestStarting(t *testing.T) {
	api := stoppedContainer{name: "api", network: "app", port: "80/tcp", starting: true}
	for name, c := range map[string]struct {
		all  []stoppedContainer
		want string
	}{
		"alone":                              {[]stoppedContainer{api}, "api"},
		"by the network's ID":                {[]stoppedContainer{{name: "api", network: "0123", starting: true}}, "api"},
		"beside a stopped one":               {[]stoppedContainer{api, {name: "db", network: "app", port: "80/tcp"}}, "api"},
		"beside one on another network":      {[]stoppedContainer{api, {name: "db", network: "other", starting: true}}, "api"},
		"beside one with other ports":        {[]stoppedContainer{api, {name: "db", network: "app", port: "5432/tcp", starting: true}}, "api"},
		"beside one that has its endpoint":   {[]stoppedContainer{api, {name: "db", network: "app", starting: true, connected: true}}, "api"},
		"beside one with the same ports":     {[]stoppedContainer{api, {name: "db", network: "app", port: "80/tcp", starting: true}}, ""},
		"beside a new one of unknown ports":  {[]stoppedContainer{api, {name: "new", network: "app", starting: true}}, ""},
		"a new one, while the old one rests": {[]stoppedContainer{{name: "api", network: "app"}, {name: "new", network: "app", starting: true}}, ""},
		"alone, with other ports":            {[]stoppedContainer{{name: "api", network: "app", port: "81/tcp", starting: true}}, ""},
		"beside a running one":               {[]stoppedContainer{api, {name: "proxy", network: "other", state: "running"}}, "api"},
		"beside a locked running one":        {[]stoppedContainer{api, {name: "proxy", network: "other", state: "running", starting: true}}, ""},
		"beside a locked paused one":         {[]stoppedContainer{api, {name: "proxy", network: "other", state: "paused", starting: true}}, ""},
		"a running one is being connected":   {[]stoppedContainer{{name: "api", network: "app"}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := serveStopped(t, c.all).Starting(t.Context(), "0123abcd", []string{"80/tcp"}, []string{"api", "db"}); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

// Docker 29 lists only the published ports in its request, and older versions all exposed ones.
func TestStartingWithUnpublishedPorts(t *testing.T) {
	for _, c := range []struct {
		hostConfig   string
		request      []string
		listsExposed bool
		want         string
	}{
		{`{}`, []string{}, false, "api"},
		{`{}`, []string{}, true, ""},
		{`{"PortBindings": {"80/tcp": [{}]}}`, []string{"80/tcp"}, false, "api"},
		{`{"PortBindings": {"80/tcp": [{}]}}`, []string{"80/tcp", "443/tcp"}, false, "api"},
		{`{"PublishAllPorts": true}`, []string{}, false, ""},
	} {
		var inspected container
		if err := json.Unmarshal([]byte(`{"Config": {"ExposedPorts": {"80/tcp": {}, "443/tcp": {}}}, "HostConfig": `+c.hostConfig+`}`), &inspected); err != nil {
			t.Fatal(err)
		}
		d := serveStopped(t, []stoppedContainer{{name: "api", network: "app", starting: true}})
		d.settings["api"], d.answerTime = settingsOf(inspected), time.Millisecond
		d.listsExposed.Store(c.listsExposed)
		if got := d.Starting(t.Context(), "0123abcd", c.request, []string{"api"}); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestStartingAfterBoot(t *testing.T) {
	root := t.TempDir()
	for name, c := range map[string]struct{ network, port, hostConfig string }{
		"db":        {"app", "5432/tcp", `"RestartPolicy": {"Name": "always"}`},
		"manual":    {"app", "5432/tcp", `"RestartPolicy": {"Name": "no"}`},
		"elsewhere": {"other", "5432/tcp", `"RestartPolicy": {"Name": "always"}`},
		"web":       {"app", "80/tcp", `"RestartPolicy": {"Name": "always"}`},
		"api":       {"app", "80/tcp", `"RestartPolicy": {"Name": "unless-stopped"}`},
		"proxy":     {"app", "81/tcp", `"RestartPolicy": {"Name": "always"}, "PortBindings": {"443/tcp": [{}]}`},
		"new":       {"app", "82/tcp", `"RestartPolicy": {"Name": "always"}`},
	} {
		directory := filepath.Join(root, "containers", name)
		config := fmt.Sprintf(`{"Name": "/%s", "State": {"Running": true}, "Config": {"ExposedPorts": {%q: {}}},
			"NetworkSettings": {"SandboxKey": "/missing", "Networks": {"n": {"NetworkID": %q}}}}`, name, c.port, c.network)

		if err := errors.Join(
			os.MkdirAll(directory, 0o700),
			os.WriteFile(filepath.Join(directory, "config.v2.json"), []byte(config), 0o600),
			os.WriteFile(filepath.Join(directory, "hostconfig.json"), []byte("{"+c.hostConfig+"}"), 0o600),
		); err != nil {
			t.Fatal(err)
		}
	}

	held := []string{"db", "manual", "elsewhere", "web", "api", "proxy"}
	for port, want := range map[string]string{"5432/tcp": "db", "443/tcp": "proxy", "80/tcp": "", "82/tcp": ""} {
		if got := NewContainers("").findRestarting(readRestarting(root), "app", []string{port}, held); got != want {
			t.Errorf("a request with port %s is taken for that of %q, want %q", port, got, want)
		}
	}
}
