package declaration

import (
	"fmt"
	"strings"
	"testing"
)

func TestPolicyGrammar(t *testing.T) {
	const both = `map["app":"db" "tier":"back"] [] []`
	for field, want := range map[string]string{
		`to: {app: db, tier: back}`:     both,
		`to: app=db,tier=back`:          both,
		`to: {app=db,tier=back}`:        both,
		`to: [app = db, tier: back]`:    both,
		`to: ["app=db,tier=back"]`:      both,
		`to: {flag: ""}`:                `map["flag":""] [] []`,
		`to: {app:db}`:                  "want key=value",
		`to: {app: }`:                   "want key=value",
		`to:`:                           "has no value",
		`to: [db]`:                      "want key=value",
		`to: [all]`:                     "want key=value",
		`to: [app=db, app=web]`:         "twice",
		`to: {app: [db, web]}`:          "want one value",
		`from: app=web,tier=front`:      `map[] ["app=web,tier=front"] []`,
		`from: {app: web, tier: front}`: `map[] ["app=web,tier=front"] []`,
		`from: [app=web, tier=front]`:   `map[] ["app=web" "tier=front"] []`,
		`from: [app=web,app=api]`:       `map[] ["app=web" "app=api"] []`,
		`from: [app=web,tier=front]`:    "ambiguous",
		`from: [network: admin]`:        "ambiguous",
		`ports: 80`:                     `map[] [] ["80"]`,
		`ports: []`:                     "ports is empty",
		`ports:`:                        "ports is empty",
	} {
		d, err := read1(t, "networks:\n a:\n  policies:\n   p:\n    "+field)
		p := d.Networks["a"].Policies["p"]
		got := fmt.Sprintf("%q %q %q", p.To, p.From, p.Ports)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", field, got, want)
		}
	}
}

func TestEgressFields(t *testing.T) {
	for field, want := range map[string]string{
		`{for: app=ci, allow: ["*.example.org:443", app=db], audit: true}`: `&{map[app:ci] [*.example.org:443 app=db] true }`,
		`{for: {app: ci}, allow: example.org:443}`:                         `&{map[app:ci] [example.org:443] false }`,
		`{}`:                                    `&{map[] [] false }`,
		`{allow: [example.org], keep_open: 1h}`: `&{map[] [example.org] false 1h}`,
		`{keep_open: 1s}`:                       "from 5m to 720h",
		`{allow: [network:back,app=db]}`:        "in quotes",
		`{allow: ["example.org:http"]}`:         `destination "example.org:http"`,
		`{allow: [*.example.org]}`:              `write "*.example.org" in quotes`,
		``:                                      "has no value",
		`{for: }`:                               "has no value",
		`{allow: [example.org: 443]}`:           "want a destination as text",
		`{allow: [app=db,tier=back]}`:           "ambiguous",
		`{alow: [all]}`:                         "want one of for, allow, audit",
	} {
		d, err := read1(t, "networks:\n a:\n  policies:\n   p:\n    egress: "+field)
		got := fmt.Sprint(d.Networks["a"].Policies["p"].Egress)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", field, got, want)
		}
	}
}
