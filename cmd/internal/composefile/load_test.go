package composefile

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/internal/declaration"
)

// directoryWith creates a directory "shop" with a default compose.yaml and the given files, which may replace it.
func directoryWith(t *testing.T, files map[string]string) string {
	root := filepath.Join(t.TempDir(), "shop")
	all := map[string]string{"compose.yaml": `services: {web: {image: "${IMAGE:-base}"}}`}
	maps.Copy(all, files)
	for path, text := range all {
		path = filepath.Join(root, path)
		if os.MkdirAll(filepath.Dir(path), 0o755) != nil || os.WriteFile(path, []byte(text), 0o644) != nil {
			t.Fatal("cannot write", path)
		}
	}
	return root
}

func TestPlainName(t *testing.T) {
	const services = "\nservices: {web: {image: x}}"
	for name, test := range map[string]struct {
		files                   map[string]string
		file, flag, environment string
		want                    string
	}{
		"the directory":     {want: "shop shop"},
		"a flag":            {flag: "prod", want: "prod shop"},
		"a variable":        {environment: "COMPOSE_PROJECT_NAME=prod", want: "prod shop"},
		"the file .env":     {files: map[string]string{".env": "COMPOSE_PROJECT_NAME=prod"}, want: "prod prod"},
		"a variable name":   {files: map[string]string{"compose.yaml": "name: ${STAGE:-Live}" + services}, environment: "STAGE=test", want: "test live"},
		"another file":      {files: map[string]string{"test.yaml": "name: test" + services}, file: "test.yaml", want: "test shop"},
		"an old override":   {files: map[string]string{FoundName: Mark + "\nname: prod"}, want: "shop shop"},
		"no default file":   {files: map[string]string{"sub/test.yaml": "name: test" + services}, file: "sub/test.yaml", want: "test test"},
		"a huge label_file": {files: map[string]string{"compose.yaml": "services: {web: {image: x, label_file: l}}", "l": strings.Repeat("a=b\n", 2<<20)}, want: "larger than"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(directoryWith(t, test.files))
			if key, value, found := strings.Cut(test.environment, "="); found {
				t.Setenv(key, value)
			}
			p, err := Load(t.Context(), strings.Fields(test.file), "", declaration.ComposeOptions{ProjectName: test.flag})
			got := fmt.Sprint(err)
			if err == nil {
				got = p.Name + " " + p.PlainName
			}
			if !strings.Contains(got, test.want) {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}

func TestPoliciesOfADeployment(t *testing.T) {
	const web, policy = "services: {web: {image: x, networks: [default, back]}}\n", `{policies: {p: {egress: {allow: ["network:back,app=db"]}}}}`
	for text, want := range map[string]string{
		web + "networks: {back: , default: {x-dnet: " + policy + "}}":             "shop_default [network:shop_back,app=db]",
		web + "networks: {back: }\nx-dnet: {networks: {back: " + policy + "}}":    "shop_back [network:shop_back,app=db]",
		web + "networks: {back: {x-dnet: {host_access: false}}}":                  "remove: networks.back.host_access",
		web + "networks: {back: }\nx-dnet: {services: {web: {network: default}}}": "remove: services",
		web + "networks: {back: {x-dnet: {policies: {p: {form: app=web}}}}}":      `"form"`,
		"services: {web: {image: x, x-dnet: " + policy + "}}":                     "belongs in a network",
		"include: [more.yaml]": "Compose drops the top-level x-dnet",
	} {
		t.Chdir(directoryWith(t, map[string]string{"compose.yaml": text, "more.yaml": "services: {db: {image: x}}\nx-dnet: {networks: {default: " + policy + "}}"}))
		p, err := Load(t.Context(), nil, "", declaration.ComposeOptions{})
		if err != nil {
			t.Fatal(err)
		}
		networks, err := p.Policies()
		got := fmt.Sprint(err)
		for name, policies := range networks {
			got = fmt.Sprint(name, " ", policies["p"].Egress.Allow)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestLoad(t *testing.T) {
	const generated, own = Mark + "\nservices: {web: {image: generated}}", "services: {web: {image: own}}"
	for name, test := range map[string]struct {
		files       map[string]string
		from, flags string
		want        string
	}{
		"alone":             {want: "[compose.yaml] base true"},
		"named":             {flags: "compose.yaml", want: "[compose.yaml] base true"},
		"from below":        {from: "sub", files: map[string]string{".env": "IMAGE=env", "sub/x": ""}, want: "[compose.yaml] env true"},
		"generated":         {files: map[string]string{FoundName: generated}, want: "[compose.yaml] base true"},
		"own override":      {files: map[string]string{FoundName: own}, want: "[compose.yaml compose.override.yaml] own false"},
		"own, not named":    {files: map[string]string{FoundName: own}, flags: "compose.yaml", want: "[compose.yaml] base false"},
		"behind generated":  {files: map[string]string{FoundName: generated, "docker-compose.override.yml": own}, want: "[compose.yaml docker-compose.override.yml] own false"},
		"listed":            {files: map[string]string{".env": "COMPOSE_FILE=compose.yaml:" + ListedName, ListedName: generated}, want: "[compose.yaml] base false"},
		"listed after down": {files: map[string]string{".env": "COMPOSE_FILE=compose.yaml:" + ListedName}, want: "[compose.yaml] base false"},
		"missing":           {flags: "prod.yaml", want: `file "prod.yaml": does not exist`},
		"pipe":              {flags: "-", want: "can be read only once"},
	} {
		t.Run(name, func(t *testing.T) {
			root := directoryWith(t, test.files)
			t.Chdir(filepath.Join(root, test.from))
			p, err := Load(t.Context(), strings.Fields(test.flags), "", declaration.ComposeOptions{})
			got := fmt.Sprint(err)
			if err == nil {
				got = strings.ReplaceAll(fmt.Sprintln(p.Files, p.Services["web"].Image, p.FindsOverride), root+string(filepath.Separator), "")
			}
			if !strings.Contains(got, test.want) {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}

func TestEnvFileThatKeepsDoubling(t *testing.T) {
	doubling := "A=0123456789\n" + strings.Repeat("A=$A${A}\n", 24)

	for name, files := range map[string]map[string]string{
		"the project's": {".env": doubling},
		"a service's":   {"compose.yaml": "services: {web: {image: x, env_file: web.env}}", "web.env": doubling},
		"an include's":  {"compose.yaml": "include: [sub/c.yaml]", "sub/c.yaml": "services: {web: {image: x}}", "sub/.env": doubling},
	} {
		t.Chdir(directoryWith(t, files))
		if _, err := Load(t.Context(), nil, "", declaration.ComposeOptions{}); !strings.Contains(fmt.Sprint(err), "expand to more than") {
			t.Errorf("%s: %.200v", name, err)
		}
	}
}
