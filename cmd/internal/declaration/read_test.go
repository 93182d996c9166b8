package declaration

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

const shop = `# yaml-language-server: $schema=declaration.json
x-usual: &usual
  labels: [team=a, "empty="]
networks:
  shop:
    <<: *usual
    driver_opts: {mtu: 1400}
    ipam:
      config:
        - subnet: 10.88.0.0/24
          gateway: 10.88.0.9
  plain:
  rest: {enable_ipv4: false, enable_ipv6: true}
services:
  db: {network: shop, named_ports: [pg=5432], ports: [5432]}
containers:
  "0123":
    networks: [plain, shop]
  www:
    networks:
      shop:
        ports:
          - 22:22
        priority: 5
`

func read1(t *testing.T, text string) (Declared, error) {
	t.Helper()
	return Read(t.Context(), Source{Files: []string{Stdin}, Owner: "shop", Stdin: strings.NewReader(text), Compose: noCompose{}})
}

// noCompose returns which files it was to read, in the place of notes.
type noCompose struct{}

func (noCompose) ReadCompose(_ context.Context, request ComposeRequest) (out ComposeProject, err error) {
	out.Owner = "project"
	for _, file := range request.Files {
		out.Notes, out.Files = append(out.Notes, filepath.Base(file.Path)), append(out.Files, file.Path)
		if file.Path == Stdin {
			out.Owner += string(file.Text)
		}
	}
	return out, nil
}

func TestRead(t *testing.T) {
	got, err := read1(t, shop)
	if err != nil {
		t.Fatal(err)
	}
	want := httpapi.Declaration{
		Networks: map[string]httpapi.DeclaredNetwork{
			"shop": {
				Labels: map[string]string{"team": "a", "empty": ""}, DriverOpts: map[string]string{"mtu": "1400"},
				IPAM: httpapi.DeclaredIPAM{Config: []httpapi.DeclaredSubnet{{Subnet: netip.MustParsePrefix("10.88.0.0/24"), Gateway: netip.MustParseAddr("10.88.0.9")}}},
			},
			"plain": {}, "rest": {EnableIPv4: new(bool), EnableIPv6: true},
		},
		Services: map[string]httpapi.DeclaredService{"db": {Network: "shop", NamedPorts: []string{"pg=5432"}, Ports: []string{"5432"}}},
		Containers: map[string]httpapi.DeclaredContainer{
			"0123": {Networks: map[string]httpapi.DeclaredAttachment{"plain": {}, "shop": {}}},
			"www":  {Networks: map[string]httpapi.DeclaredAttachment{"shop": {Ports: []string{"22:22"}, Priority: 5}}},
		},
	}
	if diff := cmp.Diff(want, got.Declaration, cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{})); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if place := got.Places["containers/www/networks/shop"]; place != "standard input:21" {
		t.Errorf("place %q", place)
	}
}

func TestReadRefuses(t *testing.T) {
	for text, says := range map[string]string{
		"":                         "is empty",
		"---\n# nothing\n":         "is empty",
		"networks:":                "declares nothing",
		"services:\ncontainers:":   "declares nothing",
		"{}":                       "declares nothing",
		"x-a: &a {internal: true}": "declares nothing",
		"networks: {a: {enable_ipv6: false, ipam: {config: [subnet: 'fd00::/64']}}}": "enable_ipv6 is false",
		"networks: [" + strings.Repeat("a,", 100) + "]":                              "and 89 more errors",
		"networks: {a: {}":                                      "that begins on line 1",
		"networks:\n  a:\n    subnet: x":                        `standard input:3: networks.a: key "subnet": want one of driver, driver_opts`,
		"networks:\n  a:\n  a:\n":                               `:3: networks: "a" is already defined on line 2`,
		"networks:\n  a: 3":                                     `:2: networks.a: "3": want a mapping`,
		"networks: {a: {internal: yes please}}":                 `"yes please": want true or false`,
		"networks: {a: {ipam: {config: [{subnet: 10.0.0.0}]}}}": `networks.a.ipam.config[0].subnet: "10.0.0.0": want a subnet`,
		"networks: {a: {}}\n---\nnetworks: {a: {}}":             `"a" is already declared at standard input:1`,
		"containers: {a: {networks: {b: {priority: high}}}}":    `"high": want a whole number`,
		"services: {a: {ports: 80}}":                            `"80": want a list`,
		"network: {}\nservices: {a: {aliases: {}}}":             "services.a.aliases: is a mapping: want a list",
	} {
		if _, err := read1(t, text); !errors.Is(err, cnm.Invalid) || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: got %v, want %s", text, err, says)
		}
	}
	if got, err := Read(t.Context(), Source{Files: []string{Stdin}, Stdin: strings.NewReader("networks: {}")}); err != nil || !got.DefaultOwner || got.Source != "" {
		t.Errorf("without an owner: %+v %v", got, err)
	}
}

func readFiles(t *testing.T, files ...string) (Declared, error) {
	t.Helper()
	return Read(t.Context(), Source{Files: files, Compose: noCompose{}})
}

func TestReadFolder(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "shop")
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := readFiles(t, folder); !errors.Is(err, cnm.Invalid) {
		t.Errorf("an empty folder: %v", err)
	}
	write("a.yaml", "networks: {a: {}}")
	write("b.json", `{"networks": {"b": {"internal": true}}}`)
	write("notes.txt", "no declaration")
	got, err := readFiles(t, folder)
	if err != nil || got.Owner != "shop" || len(got.Networks) != 2 || !got.Networks["b"].Internal {
		t.Errorf("%+v %v", got, err)
	}
	if one, err := readFiles(t, filepath.Join(folder, "a.yaml")); err != nil || one.Owner != "a" {
		t.Errorf("%+v %v", one, err)
	}
	if both, err := readFiles(t, filepath.Join(folder, "b.json"), filepath.Join(folder, "a.yaml")); err != nil || both.Owner != "b" || len(both.Networks) != 2 {
		t.Errorf("%+v %v", both, err)
	}
	write("c.yml", "networks:\n  a:\n")
	if _, err := readFiles(t, folder); err == nil || !strings.Contains(err.Error(), "c.yml:2: networks: \"a\" is already declared at "+filepath.Join(folder, "a.yaml")+":1") {
		t.Errorf("declared twice: %v", err)
	}
}

// TestCompose: this package tells a compose file from a declaration, and leaves it to the program that can read it.
func TestCompose(t *testing.T) {
	for text, is := range map[string]bool{
		"services: {a: {image: x}}":                                   true,
		"services: {a: {network: b}}":                                 false,
		"services: {a: {network: b, image: x}}":                       false, // the error says that there is no image
		"services: {a: {ports: [80]}}":                                false,
		"services: {a: {image: x}}\ncontainers: {}":                   false,
		"name: x\nnetworks: {a: {}}":                                  true,
		"networks: {a: {}}":                                           false,
		"x-a: &a {image: x}\nservices: {a: {<<: *a, ports: [80]}}":    true,
		"services: {a: {ports: !override [80], image: x}}\nname: abc": true,
		"services: [a]":                                               false,
		"services: {a: }":                                             false,
		"- a":                                                         false,
		"":                                                            false,
	} {
		if got := isCompose(load(Stdin, strings.NewReader(text))); got != is {
			t.Errorf("%q is a compose file: %v", text, got)
		}
	}
	folder := t.TempDir()
	for _, name := range []string{"docker-compose.yml", "compose.override.yaml", "prometheus.yml"} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte("services: {a: {ports: [80]}}"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got, err := readFiles(t, folder)
	if err != nil || !got.Project || !strings.HasPrefix(strings.Join(got.Notes, " "), "docker-compose.yml compose.override.yaml "+folder+"/prometheus.yml is not applied") {
		t.Errorf("%+v %v", got, err)
	}
	if err := os.WriteFile(filepath.Join(folder, "compose.yaml"), []byte("networks: {a: {}}\ncontainers: {}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readFiles(t, folder); err == nil || !strings.Contains(err.Error(), "prometheus.yml") {
		t.Errorf("a folder of declarations, one of which is called compose.yaml: %v", err)
	}
	if err := os.Remove(filepath.Join(folder, "compose.yaml")); err != nil {
		t.Fatal(err)
	}
	if owner, err := OwnerOf(t.Context(), Source{Files: []string{folder}, Compose: noCompose{}}); err != nil || owner != "project" {
		t.Errorf("owner %q %v", owner, err)
	}
	if owner, err := OwnerOf(t.Context(), Source{Files: []string{"gone/shop.yaml"}}); err != nil || owner != "shop" {
		t.Errorf("owner of a file that is not there %q %v", owner, err)
	}
	got, err = Read(t.Context(), Source{Files: []string{Stdin}, Stdin: strings.NewReader("name: x"), Compose: noCompose{}})
	if err != nil || got.Owner != "projectname: x" {
		t.Errorf("%+v %v", got, err)
	}
}

// FuzzRead: any input gets a short error, or gives a declaration that survives being written as JSON and read again.
func FuzzRead(f *testing.F) {
	for _, seed := range []string{shop, `{"networks":{"a":{"labels":{"k":"\/\ud83d\ude00"}}}}`, "networks: {a: &a {<<: *a}}", "networks: {a: {policies: {p: {to: [a=b], from: {c: d}, ports: 80}}}}"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := read1(t, text)
		if err != nil {
			if !errors.Is(err, cnm.Invalid) || len(err.Error()) > 6000 {
				t.Fatal(err)
			}
			return
		}
		first, _ := json.Marshal(got.Declaration)
		if string(first) == "{}" {
			return
		}
		again, err := read1(t, string(first))
		if second, _ := json.Marshal(again.Declaration); err != nil || string(first) != string(second) {
			t.Fatalf("%s is read as %s: %v", first, second, err)
		}
	})
}

// BenchmarkRead shows how the cost grows with the number of a policy's sources.
func BenchmarkRead(b *testing.B) {
	for _, n := range []int{1000, 10000} {
		text := "networks: {a: {policies: {p: {from: [" + strings.Repeat("192.0.2.1, ", n) + "]}}}}"
		b.Run(strconv.Itoa(n), func(b *testing.B) {
			for b.Loop() {
				if _, err := Read(b.Context(), Source{Files: []string{Stdin}, Stdin: strings.NewReader(text)}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
