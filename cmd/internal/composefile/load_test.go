package composefile

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/internal/declaration"
)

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
			root := t.TempDir()
			put := func(path, text string) {
				path = filepath.Join(root, path)
				if os.MkdirAll(filepath.Dir(path), 0o755) != nil || os.WriteFile(path, []byte(text), 0o644) != nil {
					t.Fatal("cannot write", path)
				}
			}
			put("compose.yaml", `services: {web: {image: "${IMAGE:-base}"}}`)
			for path, text := range test.files {
				put(path, text)
			}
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
