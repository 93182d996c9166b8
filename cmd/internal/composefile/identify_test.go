package composefile

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/internal/declaration"
)

func TestIdentify(t *testing.T) {
	for name, test := range map[string]struct {
		files            map[string]string
		from, args, flag string
		// want has the name, and the directory relative to the project's root.
		want string
	}{
		"the directory":      {want: "shop ."},
		"from below":         {files: map[string]string{"sub/x": ""}, from: "sub", want: "shop ."},
		"a flag":             {flag: "prod", want: "prod ."},
		"the file .env":      {files: map[string]string{".env": "COMPOSE_PROJECT_NAME=prod"}, want: "prod ."},
		"COMPOSE_FILE":       {files: map[string]string{".env": "COMPOSE_FILE=lib/a.yml", "lib/a.yml": "services: {}"}, want: "lib lib"},
		"the last name":      {files: map[string]string{"a.yml": "name: a", "b.yml": "name: b"}, args: "a.yml b.yml", want: "b ."},
		"an unknown key":     {files: map[string]string{"compose.yaml": "name: new\nfuture: {}"}, want: "new ."},
		"a malformed file":   {files: map[string]string{"compose.yaml": "{{"}, want: "shop ."},
		"a malformed .env":   {files: map[string]string{".env": "a b'"}, want: "shop ."},
		"the standard input": {files: map[string]string{"compose.yaml": "name: unused"}, args: "-", want: "shop ."},
		"a file and a pipe":  {files: map[string]string{"lib/a.yml": "name: a"}, args: "lib/a.yml /dev/fd/63", want: "a lib"},
		"no files":           {from: "..", want: " "},
		"a name alone":       {from: "..", flag: "prod", want: "prod "},
	} {
		t.Run(name, func(t *testing.T) {
			root := directoryWith(t, test.files)
			t.Chdir(filepath.Join(root, test.from))

			project, directory := Identify(strings.Fields(test.args), "", declaration.ComposeOptions{ProjectName: test.flag})
			if directory != "" {
				directory, _ = filepath.Rel(root, directory)
			}
			if got := project + " " + directory; got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
