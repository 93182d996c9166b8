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

// introduction is what the section says before the labels.
const introduction = `## Label constants

Package ` + "`netlabel`" + ` has a constant for each label of the legacy API. ` + "`go doc -all ./netlabel`" + ` gives the Go type of each value, and
[options](../reference/options.md) the accepted values and defaults. This table is generated from the package.

| Constant | Label |
|---|---|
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
				name := value.Names[0].Name
				label := constant.StringVal(known.Scope().Lookup(name).(*types.Const).Val())
				if strings.HasSuffix(name, "Prefix") && name != "ContainerIfacePrefix" {
					continue // it is the beginning of labels
				}
				fmt.Fprintf(&b, "| `%s` | `%s` |\n", name, label)
			}
		}
	}
	return b.String()
}

// TestReference keeps the last section of docs/library/legacy-api.md equal to the package. Regenerate it with
// UPDATE=1.
func TestReference(t *testing.T) {
	const path = "../docs/library/legacy-api.md"
	before, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	heading, _, _ := strings.Cut(introduction, "\n")
	head, _, _ := strings.Cut(string(before), heading)
	want := head + page(t)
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
		t.Errorf("%s is not what the package says; regenerate it with UPDATE=1", path)
	}
}
