package netlabel_test

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// introduction is what the page says before the labels.
const introduction = `# Labels and options

Set options with ` + "`--opt NAME=VALUE`" + ` on ` + "`dnet network create`" + ` or ` + "`dnet network connect`" + `. Booleans are "true" or "false".
Unknown options are refused. The driver pages describe these driver-specific options:

| Driver | Options |
|---|---|
| [bridge](drivers/bridge.md) | ` + "`com.docker.network.bridge.source_check`" + `, ` + "`com.docker.network.endpoint.source_check`" + `, ` + "`com.docker.network.endpoint.allowed_addresses`" + ` |
| [overlay](drivers/overlay.md) | ` + "`encrypted`" + `, ` + "`multicast`" + ` |
| [macvlan](drivers/macvlan.md) | ` + "`parent`" + `, ` + "`macvlan_mode`" + ` |
| [ipvlan](drivers/ipvlan.md) | ` + "`parent`" + `, ` + "`ipvlan_mode`" + `, ` + "`ipvlan_flag`" + ` |

The next table is generated from package ` + "`netlabel`" + `.

| Label | Constant | Meaning |
|---|---|---|
`

// page returns the reference, of the constants that are labels.
func page(t *testing.T) string {
	t.Helper()
	files := token.NewFileSet()
	var parsed []*ast.File
	paths, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, path, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		parsed = append(parsed, file)
	}
	known, err := (&types.Config{Importer: importer.ForCompiler(files, "source", nil)}).Check("netlabel", files, parsed, nil)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	b.WriteString(introduction)
	for _, file := range parsed {
		for _, declaration := range file.Decls {
			group, ok := declaration.(*ast.GenDecl)
			if !ok || group.Tok != token.CONST {
				continue
			}
			for _, spec := range group.Specs {
				value := spec.(*ast.ValueSpec)
				text := value.Doc.Text()
				if text == "" {
					text = group.Doc.Text()
				}
				name := value.Names[0].Name
				label := constant.StringVal(known.Scope().Lookup(name).(*types.Const).Val())
				if strings.HasSuffix(name, "Prefix") && name != "ContainerIfacePrefix" {
					continue // it is the beginning of labels
				}
				text = strings.TrimPrefix(strings.Join(strings.Fields(text), " "), name+" ")
				fmt.Fprintf(&b, "| `%s` | `%s` | %s |\n", label, name, text)
			}
		}
	}
	return b.String()
}

// TestReference keeps docs/reference/options.md equal to the documentation. Write it anew with
// UPDATE=1.
func TestReference(t *testing.T) {
	const path = "../docs/reference/options.md"
	want := page(t)
	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("%s is not what the package says; write it anew with UPDATE=1", path)
	}
}
