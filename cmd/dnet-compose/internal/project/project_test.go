package project

import (
	"fmt"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
)

// mustPlace places a project by the lines of a compose.hosts, which ";" separates.
func mustPlace(t *testing.T, model *types.Project, lines string) *Project {
	t.Helper()

	p, err := New(model, strings.ReplaceAll(lines, ";", "\n"))
	projecttest.Prints(t, "the error", err, "<nil>")

	return p
}

func TestHostLines(t *testing.T) {
	file, err := File{Text: "# all\r\n\r\nh1\tweb  db # more\r\nme@h2\nssh://me@h3:22 web\nfar=ssh://[2001:db8::1]\nc=prod\nnetwork default : one_interface"}.parse("shop")
	projecttest.Prints(t, "the error", err, "<nil>")
	file.source = File{}
	projecttest.Prints(t, "the file", file, "{{ } [{h1   [] [web db] 3} {me@h2   [] [] 4} {h3 ssh://me@h3:22  [] [web] 5} {far ssh://[2001:db8::1]  [] [] 6} {c  prod [] [] 7}] [{default one_interface 8}] [] false }")
}

func TestHostSpellings(t *testing.T) {
	for text, want := range map[string]string{
		"host1: web, db":                 "host1 [web db]",
		"host1 : web,db,":                "host1 [web db]",
		"host1, web":                     "host1 [web]",
		"root@host2:2222 web":            "-p 2222 root@host2 [web]",
		"root@host2:2222: web":           "-p 2222 root@host2 [web]",
		"2001:db8::2 web":                "2001:db8::2 [web]",
		"2001:db8::2: web":               "2001:db8::2 [web]",
		"2001:db8:: web":                 "2001:db8:: [web]",
		"me@[2001:db8::2]:22":            "-p 22 me@2001:db8::2 []",
		"ssh://root@[2001:db8::2] web":   "root@2001:db8::2 [web]",
		"far=root@2001:db8::2 web":       "root@2001:db8::2 [web]",
		"far=ssh://root@192.0.2.2:2: db": "-p 2 root@192.0.2.2 [db]",
	} {
		file, err := File{Text: text}.parse("shop")
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		projecttest.Prints(t, text, fmt.Sprint(strings.Join(file.Hosts[0].login().Words(), " "), " ", file.Hosts[0].services), want)
	}
}

func TestRefusedPlacements(t *testing.T) {
	project := projecttest.Load(t, `
services:
  web: {image: x, networks: [default, back]}
  vpn: {image: x}
  tool: {image: x, network_mode: "service:vpn"}
  backup: {image: x, volumes_from: ["vpn:ro"]}
  dns: {image: x, networks: {default: {ipv4_address: 10.1.0.5}}}
networks: {back: {internal: true}}`)
	for text, want := range map[string]string{
		"# nothing":                        "names no host",
		"-v web":                           `:1: "-v" is not a host's name`,
		"me@-v":                            "is not a host's name",
		"h$x":                              "is not a host's name",
		"u:hunter2@h web":                  `"u:xxxxx@h" is not a host's name`,
		"h:99999":                          "a port is a number",
		"ssh://u:a/b@h":                    `"ssh://u:xxxxx@h" is invalid`,
		"ssh://u:hunter2@h?x":              `"ssh://u:xxxxx@h?x" is invalid`,
		"h=ssh://-v":                       "is invalid",
		"h=ssh://-v@h":                     "is invalid",
		"h=ssh://me:hunter2@h":             `"ssh://me:xxxxx@h" is invalid`,
		"h=http://h":                       "is invalid",
		"h=-v":                             "neither a Docker context",
		"h=":                               "neither a Docker context",
		"h1\nh1":                           "on line 1 too",
		"h1\nh2 wbe":                       `:2: the project has no service "wbe"; did you mean "web"?`,
		"h1 web web":                       "named twice",
		"h1\none_interface":                "network default: one_interface",
		"h1\nnetwork back: one_interface":  "is internal",
		"h1\nnetwork front: local":         `no network "front"`,
		"h1\nnetwork back: fast":           `unknown option "fast"`,
		"h1\nvolume data: local":           "unknown kind of line",
		"h1\nservice web: dockerapi":       "mounts no docker.sock",
		"h1\nservice web: bypass-firewall": "publishes no ports",
		"h1\nservice wbe: dockerapi":       `did you mean "web"?`,
		"h1\nservice web: local":           `unknown option "local"`,
		"h1\nh2 tool":                      `with "vpn", which h2 does not run`,
		"h1\nh2 backup":                    `with "vpn", which h2 does not run`,
		"h1 dns\nh2 dns":                   "has a fixed address",
	} {
		if _, err := New(project, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestRestrictedBridgeIsNotOpened(t *testing.T) {
	for _, option := range []string{`enable_icc: "false"`, `enable_icc: "0"`} {
		project := projecttest.Load(t, "services: {web: {image: x}}\nnetworks: {default: {driver_opts: {com.docker.network.bridge."+option+"}}}")
		if _, err := New(project, "h1"); err == nil || !strings.Contains(err.Error(), "network default: local") {
			t.Errorf("%s: got %v", option, err)
		}
		projecttest.Prints(t, "the overlays", mustPlace(t, project, "h1;network default: local").OwnNetworks(), "[]")
	}
}

func FuzzHosts(f *testing.F) {
	f.Add("h1 web\nme@h2\nx=ssh://me@h:22\nc=prod\nnetwork default: local")
	f.Fuzz(func(t *testing.T, text string) {
		file, _ := File{Text: text}.parse("shop")
		for _, h := range file.Hosts {
			words := []string{h.Name, h.Context}
			if u, err := ParseAddress(h.Address); err == nil && u.Scheme == "ssh" {
				words = append(words, u.Hostname(), u.User.Username())
			}
			for _, word := range words {
				if strings.HasPrefix(word, "-") || strings.ContainsAny(word, " /'\"$`;\\") {
					t.Errorf("accepts %q", word)
				}
			}
		}
	})
}

func TestOrder(t *testing.T) {
	project := projecttest.Load(t, `
services:
  db: {image: x}
  migrate: {image: app, depends_on: [db]}
  web: {image: app, build: ., depends_on: {migrate: {condition: service_completed_successfully, restart: true}}}
  tool: {image: x, profiles: [tools], depends_on: [db]}`)
	for _, test := range []struct{ hosts, names, want string }{
		{"a web;b web;c web", "", "[{a [db migrate]} {a [web]} {b [web]} {c [web]}]"},
		{"a web;b web;c db migrate", "", "[{c [db migrate]} {a [web]} {b [web]}]"},
		{"a web;b migrate web", "", "[{a [db]} {b [migrate]} {a [web]} {b [web]}]"},
		{"a db;b db", "", "[{b [db]} {a [db migrate]} {a [web]}]"},
		{"a;b db;c db", "", "[{b [db]} {c [db]} {a [migrate]} {a [web]}]"},
		{"a;b tool;c", "tool", "[{a [db]} {b [tool]}]"},
	} {
		p := mustPlace(t, project, test.hosts)
		services, err := p.Select(strings.Fields(test.names), true)
		projecttest.Prints(t, "the error", err, "<nil>")
		steps, err := p.Order(services, Precedence{})
		projecttest.Prints(t, test.hosts, fmt.Sprint(steps, err), test.want+" <nil>")
	}
	p := mustPlace(t, project, "a web;b web;c db migrate;d")
	steps, _ := mustPlace(t, project, "a db;b tool;c tool").Order([]string{"db", "tool"}, Precedence{After: map[string][]string{"db": {"web"}}})
	projecttest.Prints(t, "the steps beside a holder that does not start", steps, "[{a [db]} {b [tool]} {c [tool]}]")
	projecttest.Prints(t, "a restart", p.WithRestarted([]string{"migrate"}), "[migrate web]")
	projecttest.Prints(t, "a split step", Split([]Step{{"a", []string{"db", "migrate", "web"}}}, func(name string) string { return fmt.Sprint(name == "web") }), "[{a [db migrate]} {a [web]}]")
	projecttest.Prints(t, "the starter's hosts", len(mustPlace(t, project, Starter(project, []string{"a", "b", "c db\nd"})).Hosts), "2")
}
