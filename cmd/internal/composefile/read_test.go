package composefile

import (
	"errors"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/docker/libnetwork/cmd/internal/declaration"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// files writes texts by name into a folder called shop, and returns the paths of those that are asked for.
func files(t *testing.T, texts map[string]string, names ...string) (out []string) {
	t.Helper()
	folder := filepath.Join(t.TempDir(), "shop")
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range texts {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range names {
		out = append(out, filepath.Join(folder, name))
	}
	return out
}

func read(t *testing.T, texts map[string]string, names ...string) declaration.Declared {
	t.Helper()
	got, err := readPaths(t, files(t, texts, names...), "")
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func TestRead(t *testing.T) {
	got := read(t, map[string]string{"compose.yaml": `
services:
  web:
    image: x
    deploy: {replicas: 2}
    mac_address: 02:00:00:00:00:01
    networks:
      front: {aliases: [www, web], gw_priority: -1}
      back: {ipv4_address: 10.9.0.9, ipv6_address: "fd09::9", driver_opts: {a: b}}
      wires: {use_service_name_alias: false}
    ports:
      - "[::1]:8080:80/udp"
      - {target: 81}
  db: {image: x, container_name: pg, networks: [back], ports: [5432], dns: 192.0.2.53, environment: [A=b]}
  guest: {image: x, network_mode: "service:web"}
  old: {image: x, network_mode: bridge, ports: ["8081:80"]}
networks:
  front: {driver: macvlan, driver_opts: {parent: eth1}, labels: [a=b], attachable: true, enable_ipv4: false, enable_ipv6: true}
  back: {internal: true, ipam: {driver: default, options: {c: d}, config: [{subnet: 10.9.0.0/24, gateway: 10.9.0.1, ip_range: 10.9.0.128/25, aux_addresses: {nas: 10.9.0.200}}]}}
  wires: {external: true, name: company}
  unused: {}
`}, "compose.yaml")
	off := false
	web := httpapi.DeclaredContainer{Networks: map[string]httpapi.DeclaredAttachment{
		"shop_front": {Aliases: []string{"web", "www"}, Priority: -1},
		"shop_back": {
			Aliases: []string{"web"}, IPv4Address: netip.MustParseAddr("10.9.0.9"), IPv6Address: netip.MustParseAddr("fd09::9"), DriverOpts: map[string]string{"a": "b"},
			MACAddress: "02:00:00:00:00:01",
		},
		"company": {Ports: []string{"[::1]:8080:80/udp", "81/tcp"}},
	}}
	want := httpapi.Declaration{
		Networks: map[string]httpapi.DeclaredNetwork{
			"shop_front": {Driver: "macvlan", DriverOpts: map[string]string{"parent": "eth1"}, Labels: map[string]string{"a": "b"}, Attachable: true, EnableIPv4: &off, EnableIPv6: true},
			"shop_back": {Internal: true, IPAM: httpapi.DeclaredIPAM{Options: map[string]string{"c": "d"}, Config: []httpapi.DeclaredSubnet{{
				Subnet: netip.MustParsePrefix("10.9.0.0/24"), Gateway: netip.MustParseAddr("10.9.0.1"), IPRange: netip.MustParsePrefix("10.9.0.128/25"),
				AuxAddresses: map[string]netip.Addr{"nas": netip.MustParseAddr("10.9.0.200")},
			}}}},
		},
		Containers: map[string]httpapi.DeclaredContainer{
			"shop-old-1": {Networks: map[string]httpapi.DeclaredAttachment{"bridge": {Ports: []string{"8081:80/tcp"}}}},
			"shop-web-1": web, "shop-web-2": web, "pg": {Networks: map[string]httpapi.DeclaredAttachment{"shop_back": {Aliases: []string{"db"}}}},
		},
	}
	if diff := cmp.Diff(want, got.Declaration, cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}), cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if got.Owner != "shop" || !strings.HasSuffix(got.Places["containers/pg/networks/shop_back"], "compose.yaml:14") || !strings.HasSuffix(got.Places["networks/shop_back"], "compose.yaml:19") {
		t.Errorf("owner %q, places %v", got.Owner, got.Places)
	}
	notes := []string{
		`network "unused" is skipped: no service uses it`,
		`service "db" is in internal networks only: its ports are not published`,
		`service "guest" is not in a network of its own: network_mode is service:web`,
		"only networks and ports are read; without effect: environment, image",
		"set these where the containers are started, not here: dns",
	}
	if diff := cmp.Diff(notes, got.Notes); diff != "" {
		t.Errorf("notes: -want +got:\n%s", diff)
	}
}

// TestAsDockerCompose: what else decides about a project there does so here.
func TestAsDockerCompose(t *testing.T) {
	texts := map[string]string{
		"compose.yaml": "include: [more.yaml]\nservices:\n  web: {extends: {file: common.yaml, service: base}, image: \"x:${TAG:-1}\", ports: [\"${PORT}:80\"]}\n" +
			"  debug: {image: x, profiles: [debug]}\n  job: {image: x, env_file: absent.env, scale: 0}",
		"common.yaml":      "services: {base: {networks: {default: {aliases: [common]}}}}",
		"more.yaml":        "services: {db: {image: x}}",
		"compose.prod.yml": "services: {web: {ports: !override [\"80:80\"]}}",
		".env":             "PORT=8081",
	}
	ports := func(d declaration.Declared, container, network string) []string {
		return d.Containers[container].Networks[network].Ports
	}
	got := read(t, texts, "compose.yaml")
	if names := slices.Sorted(maps.Keys(got.Containers)); !slices.Equal(names, []string{"shop-db-1", "shop-web-1"}) {
		t.Errorf("containers %v", names)
	}
	if in := got.Containers["shop-web-1"].Networks["shop_default"]; !slices.Equal(in.Aliases, []string{"web", "common"}) || !slices.Equal(in.Ports, []string{"8081:80/tcp"}) {
		t.Errorf("%+v", in)
	}
	if got := ports(read(t, texts, "compose.yaml", "compose.prod.yml"), "shop-web-1", "shop_default"); !slices.Equal(got, []string{"80:80/tcp"}) {
		t.Errorf("with another file the ports are %v", got)
	}
	t.Setenv("PORT", "8082")
	t.Setenv("COMPOSE_PROJECT_NAME", "other")
	t.Setenv("COMPOSE_PROFILES", "debug")
	got = read(t, texts, "compose.yaml")
	if ports := ports(got, "other-web-1", "other_default"); got.Owner != "other" || len(got.Containers) != 3 || !slices.Equal(ports, []string{"8082:80/tcp"}) {
		t.Errorf("with an environment: %+v", got)
	}
	if got, err := readPaths(t, files(t, texts, "compose.yaml"), "mine"); err != nil || got.Owner != "mine" {
		t.Errorf("owner %q, %v", got.Owner, err)
	}
}

func TestReadRefuses(t *testing.T) {
	for text, says := range map[string]string{
		"services: {a: {image: x, networks: [b]}}": "refers to undefined network b",
		"name: shop":                      "declares nothing",
		"name: shop\nnetworks: {front: }": "declares nothing",
		"services:":                       "services",
		"{}":                              "empty",
		"services: {a: &a {<<: *a}}":      "contains itself",
		"include: [/dev/zero]":            "/dev/zero: is larger than",
		"services: {a: {image: x, scale: 1000000000}}":                                                                            "replicas",
		"services: {a: {image: x, x-dnet: {}}}":                                                                                   "x-dnet belongs",
		"services: {a: {image: x}}\nx-dnet: {polices: {}}":                                                                        `key "polices"`,
		"networks: {a: {x-dnet: {policies: {p: {from: [a=b,c=d]}}}}}":                                                             "ambiguous",
		"services: {a: {image: x, port: 80}}":                                                                                     "port",
		"services:\n  a: {image: x, networks: {b: {ipv4_address: 10.0.0}}}\nnetworks: {b: {}}":                                    `compose.yaml:2: services.a: ipv4_address "10.0.0": want an IP address`,
		"services: {a: {image: x, networks: [b]}}\nnetworks:\n  b: {ipam: {config: [{subnet: 10.0.0.0}]}}":                        `compose.yaml:3: networks.b: subnet "10.0.0.0": want a subnet`,
		"services: {a: {image: x, container_name: cc}, b: {image: x, container_name: cc}}":                                        `"cc"`,
		"services: {a: {image: x, ports: [{target: 80, protocol: icmp}]}}":                                                        "icmp",
		"services: {a: {image: x, ports: [{target: 80, published: \"8000-8001\"}, {target: 81, published: \"8003-8002\"}]}}":      "8003-8002",
		"services: {a: {image: x, networks: {b: {}}}}\nnetworks: {b: {ipam: {config: [{subnet: 10.0.0.0/24, gateway: 10.0.0}]}}}": `gateway "10.0.0"`,
	} {
		if _, err := readPaths(t, files(t, map[string]string{"compose.yaml": text}, "compose.yaml"), ""); !errors.Is(err, cnm.Invalid) || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: got %v, want %s", text, err, says)
		}
	}
	if _, err := readPaths(t, []string{filepath.Join(t.TempDir(), "compose.yaml")}, ""); !errors.Is(err, cnm.NotFound) {
		t.Errorf("a file that is not there: %v", err)
	}
}
