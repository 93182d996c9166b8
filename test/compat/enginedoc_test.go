package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const internalMark = "\nDeprecated: For use within this module only."

// comments returns the doc comments of a package's types and methods, by "Type" and "Type.Method". A type's comment
// includes that of its group.
func comments(t *testing.T, dir string) map[string]string {
	t.Helper()
	out := make(map[string]string)
	for _, name := range must(filepath.Glob(filepath.Join(dir, "*.go"))) {
		for _, declaration := range must(parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)).Decls {
			switch d := declaration.(type) {
			case *ast.FuncDecl:
				if d.Recv != nil {
					out[strings.TrimPrefix(types.ExprString(d.Recv.List[0].Type), "*")+"."+d.Name.Name] = d.Doc.Text()
				}
			case *ast.GenDecl:
				for _, spec := range d.Specs {
					if spec, ok := spec.(*ast.TypeSpec); ok {
						out[spec.Name.Name] = d.Doc.Text() + spec.Doc.Text()
					}
				}
			}
		}
	}
	return out
}

// aliases returns the names of a package's exported type aliases.
func aliases(dir string) (names []string) {
	for _, file := range must(filepath.Glob(filepath.Join(dir, "*.go"))) {
		for node := range ast.Preorder(must(parser.ParseFile(token.NewFileSet(), file, nil, 0))) {
			if spec, ok := node.(*ast.TypeSpec); ok && spec.Assign.IsValid() && spec.Name.IsExported() {
				names = append(names, spec.Name.Name)
			}
		}
	}
	return names
}

// isOpaque reports whether callers only get a value of an engine's type from one function, and pass it to another.
func isOpaque(name string) bool { return name == "Store" || name == "Membership" }

func TestEngineDoc(t *testing.T) {
	api, docs := loadAPI(t, "../.."), comments(t, "../../engine")
	for name, text := range comments(t, "../../internal/cnm") {
		if strings.HasPrefix(name, "View.") {
			docs[name] = text
		}
	}
	for name, text := range comments(t, "../../internal/cluster") {
		if strings.HasPrefix(name, "Host.") {
			docs["Cluster"+name] = text
		}
	}
	declarations := api.declarations()

	// A caller can pass a value on without naming its type, but cannot build one, or keep it in a field.
	t.Run("signatures", func(t *testing.T) {
		for _, line := range api.recording() {
			name, declaration, _ := strings.Cut(line, "\t")
			name, inEngine := strings.CutPrefix(name, "engine.")
			if !inEngine || !strings.HasPrefix(declaration, "func(") || !strings.Contains(declaration, "<_>") {
				continue
			}
			owner, _, _ := strings.Cut(name, ".")
			if isOpaque(owner) {
				continue
			}
			if !strings.Contains(docs[owner], internalMark) && ((owner != "View" && owner != "ClusterHost") || !strings.Contains(docs[name], internalMark)) {
				t.Errorf("%s has a type without a public name: %s", name, declarations["engine."+name])
			}
		}
	})

	// go doc shows no fields or methods for an alias, so its comment lists them.
	t.Run("aliases", func(t *testing.T) {
		listed := regexp.MustCompile(`(?m)^\t(\S+(?:, \S+)*)  `)
		for _, alias := range aliases("../../engine") {
			if isOpaque(alias) || strings.Contains(docs[alias], internalMark) {
				continue
			}
			var names []string
			for _, line := range listed.FindAllStringSubmatch(docs[alias], -1) {
				names = append(names, regexp.MustCompile(`\b[A-Z]\w*`).FindAllString(line[1], -1)...)
			}
			if len(names) < 2 {
				t.Errorf("the comment of %s lists only %q", alias, names)
			}
			for _, name := range names {
				if declarations["engine."+alias+"."+name] == "" {
					t.Errorf("the comment of %s lists %s, which it lacks", alias, name)
				}
			}
			for name := range declarations {
				method, ofView := strings.CutPrefix(name, "engine.View.")
				if alias == "View" && ofView && slices.Contains(names, method) == strings.Contains(docs["View."+method], internalMark) {
					t.Errorf("View.%s must either be listed in the comment of engine.View, or end its own with:%s", method, internalMark)
				}
			}
		}
	})
}
