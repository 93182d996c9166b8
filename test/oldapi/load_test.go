package oldapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"go/ast"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// load returns those of the packages that there are today, by their path below the module's.
func load(t *testing.T, packages []string) map[string]*types.Package {
	t.Helper()
	// With -e, packages that there are not are listed without a file.
	arguments := []string{"list", "-e", "-export", "-deps", "-json=ImportPath,Export"}
	for _, name := range packages {
		arguments = append(arguments, path.Join(module, name))
		// What the test itself has read decides if its last result still counts.
		if _, err := os.ReadDir(filepath.Join("../..", name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
	}
	command := exec.Command("go", arguments...)
	command.Env = append(os.Environ(), "GOOS=linux")
	command.Stderr = os.Stderr
	listed, err := command.Output()
	if err != nil {
		t.Fatal(err)
	}
	exports := map[string]string{}
	for decoder := json.NewDecoder(bytes.NewReader(listed)); ; {
		var p struct{ ImportPath, Export string }
		if err := decoder.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		exports[p.ImportPath] = p.Export
	}
	from := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	out := map[string]*types.Package{}
	for _, name := range packages {
		whole := path.Join(module, name)
		if exports[whole] == "" {
			continue
		}
		if out[name], err = from.Import(whole); err != nil {
			t.Fatal(err)
		}
	}
	return out
}

// describe returns an identifier as the list has it, and nothing for one that there is not. A name with a dot is that
// of a field or method.
func describe(p *types.Package, name string) string {
	first, second, isMember := strings.Cut(name, ".")
	object := p.Scope().Lookup(first)
	if object == nil {
		return ""
	}
	if isMember {
		object, _, _ = types.LookupFieldOrMethod(object.Type(), true, p, second)
		if object == nil {
			return ""
		}
	}
	switch o := object.(type) {
	case *types.Const:
		return "const " + o.Val().ExactString()
	case *types.Func:
		return text(o.Type())
	case *types.TypeName:
		switch o.Type().Underlying().(type) {
		case *types.Struct:
			return "type struct"
		case *types.Interface:
			return "type interface"
		}
		return "type " + text(o.Type().Underlying())
	}
	if isMember {
		return "field " + text(object.Type())
	}
	return "var " + text(object.Type())
}

// hidden finds names of types that are not exported.
var hidden = regexp.MustCompile(`(@[\w/]*\.)[a-z]\w*`)

// text returns a type without the names of parameters. Our packages begin with @, and types that other programs
// cannot name are _.
func text(t types.Type) string {
	if signature, ok := t.(*types.Signature); ok {
		t = types.NewSignatureType(nil, nil, nil, unnamed(signature.Params()), unnamed(signature.Results()), signature.Variadic())
	}
	out := types.TypeString(t, func(p *types.Package) string {
		if p.Path() == module {
			return "@"
		}
		if p.Path() == "github.com/moby/ipvs" {
			return "@/ipvs" // which is that module now
		}
		return strings.Replace(p.Path(), module+"/", "@/", 1)
	})
	return hidden.ReplaceAllString(strings.ReplaceAll(out, "interface{}", "any"), "${1}_")
}

func unnamed(list *types.Tuple) *types.Tuple {
	var out []*types.Var
	for v := range list.Variables() {
		t := v.Type()
		if signature, ok := t.(*types.Signature); ok {
			t = types.NewSignatureType(nil, nil, nil, unnamed(signature.Params()), unnamed(signature.Results()), signature.Variadic())
		}
		out = append(out, types.NewVar(token.NoPos, nil, "", t))
	}
	return types.NewTuple(out...)
}

// methods returns the exported methods of an interface, be they its own or of one in it, and nothing for other types.
func methods(p *types.Package, name string) (out []string) {
	object, ok := p.Scope().Lookup(name).(*types.TypeName)
	if !ok {
		return nil
	}
	contract, ok := object.Type().Underlying().(*types.Interface)
	if !ok {
		return nil
	}
	for method := range contract.Methods() {
		if ast.IsExported(method.Name()) {
			out = append(out, method.Name())
		}
	}
	return out
}
