package httpserver_test

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/httpserver"
)

var (
	goName = regexp.MustCompile(`\b[A-Z]\w*(\.[A-Z]\w*)?`)
	// subjects matches the names that start a comment, as in "A, B and C are".
	subjects = regexp.MustCompile(`^\w+((, | and )[A-Z]\w*)*`)
	compound = regexp.MustCompile(`[a-z]{2}[A-Z]|[A-Z]{2}[a-z]{2}`)
)

// apiSource is what the source of package httpapi says.
type apiSource struct {
	// comments is keyed by "Type" and "Type.Field".
	comments map[string]string
	// inJSON has the JSON name of each "Type.Field", and the quoted value of each string constant.
	inJSON map[string]string
}

func readAPISource(t *testing.T) apiSource {
	t.Helper()
	s := apiSource{make(map[string]string), make(map[string]string)}
	names, err := filepath.Glob("../../httpapi/*.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, declaration := range file.Decls {
			if group, ok := declaration.(*ast.GenDecl); ok {
				s.read(group)
			}
		}
	}
	return s
}

func oneLine(comment *ast.CommentGroup) string {
	return strings.Join(strings.Fields(comment.Text()), " ")
}

func (s apiSource) read(group *ast.GenDecl) {
	for _, spec := range group.Specs {
		switch spec := spec.(type) {
		case *ast.ValueSpec:
			for i, value := range spec.Values {
				if literal, ok := value.(*ast.BasicLit); ok && literal.Kind == token.STRING {
					s.inJSON[spec.Names[i].Name] = literal.Value
				}
			}
		case *ast.TypeSpec:
			if fields, ok := spec.Type.(*ast.StructType); ok && spec.Name.IsExported() {
				s.comments[spec.Name.Name] = oneLine(group.Doc)
				s.readFields(spec.Name.Name, fields)
			}
		}
	}
}

// readFields gives a field without a comment that of an earlier one, if it starts with both their names.
func (s apiSource) readFields(owner string, fields *ast.StructType) {
	last := ""
	for _, field := range fields.Fields.List {
		for _, name := range field.Names {
			key := owner + "." + name.Name
			if field.Doc != nil {
				last = oneLine(field.Doc)
			}
			if field.Doc != nil || slices.Contains(goName.FindAllString(subjects.FindString(last), -1), name.Name) {
				s.comments[key] = last
			}
			s.inJSON[key] = name.Name
			if field.Tag != nil {
				s.inJSON[key], _, _ = strings.Cut(reflect.StructTag(strings.Trim(field.Tag.Value, "`")).Get("json"), ",")
			}
		}
	}
}

// descriptions returns the comments with JSON names and values in place of Go's.
func (s apiSource) descriptions() map[string]string {
	out := make(map[string]string)
	for key, comment := range s.comments {
		owner, _, isField := strings.Cut(key, ".")
		var text strings.Builder
		done := 0
		for _, at := range goName.FindAllStringIndex(comment, -1) {
			word, before := comment[at[0]:at[1]], comment[:at[0]]
			isSubject := at[0] < len(subjects.FindString(comment))
			// Elsewhere, a word such as "DNS" or the first of a sentence may be plain English.
			isName := isSubject || compound.MatchString(word) || (!strings.HasSuffix(before, ". ") && word[1:] == strings.ToLower(word[1:]))
			switch {
			case isSubject && !isField:
			case isName && s.inJSON[owner+"."+word] != "":
				word = "`" + s.inJSON[owner+"."+word] + "`"
			case s.inJSON[word] != "" && strings.Contains(word, "."):
				other, _, _ := strings.Cut(word, ".")
				word = "`" + other + "." + s.inJSON[word] + "`"
			case isName && s.inJSON[word] != "":
				word = s.inJSON[word]
			}
			text.WriteString(comment[done:at[0]] + word)
			done = at[1]
		}
		out[key] = text.String() + comment[done:]
	}
	return out
}

// TestDocumentIsWritten keeps the embedded descriptions, and the file that people read, equal to the source. UPDATE=1
// writes them.
func TestDocumentIsWritten(t *testing.T) {
	descriptions := readAPISource(t).descriptions()
	for path, content := range map[string]any{"descriptions.json": descriptions, "../../httpapi/openapi.json": httpserver.DocumentWith(descriptions)} {
		text, err := json.MarshalIndent(content, "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, '\n')
		if os.Getenv("UPDATE") != "" {
			if err := os.WriteFile(path, text, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if written, err := os.ReadFile(path); err != nil || string(written) != string(text) {
			t.Errorf("%s is out of date (%v); run: UPDATE=1 go test ./internal/httpserver -run TestDocumentIsWritten", path, err)
		}
	}
}

func TestEverythingIsDescribed(t *testing.T) {
	for name, schema := range decodedDocument(t)["components"].(map[string]any)["schemas"].(map[string]any) {
		schema := schema.(map[string]any)
		if schema["description"] == "" {
			t.Errorf("%s has no comment in package httpapi", name)
		}
		for field, property := range schema["properties"].(map[string]any) {
			if property.(map[string]any)["description"] == "" {
				t.Errorf("%s.%s has no comment in package httpapi", name, field)
			}
		}
	}
}

// A client that is generated from the document holds each value in the type of its schema.
func TestSchemasHoldTheValues(t *testing.T) {
	document, d := decodedDocument(t), newDaemon(t)
	t.Cleanup(func() { d.clear(t, "") })
	if answer := d.ask("POST", "/networks", `{"name":"six","enable_ipv6":true}`); answer.Code != 201 {
		t.Fatalf("%d %s", answer.Code, answer.Body)
	}
	_, list := operationOf(document, "GET", "/networks")
	answer := d.ask("GET", "/networks", "")
	if err := checkAnswer(document, list, answer); err != nil || !strings.Contains(answer.Body.String(), `"available":18446744073709551614}`) {
		t.Errorf("%v: %s", err, answer.Body)
	}

	for name, body := range map[string]map[string]any{
		"MemberDrain": {"seconds": json.Number("0.5")}, "Apply": {"confirm_seconds": json.Number("1.5")}, "ClusterKey": {"secret": []any{json.Number("255")}},
	} {
		if err := validate(document, map[string]any{"$ref": name}, body); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}

	// The document names the array, and the Go client sends base64.
	for _, secret := range []string{`[1,255]`, `"Af8="`} {
		var key httpapi.ClusterKey
		if err := json.Unmarshal([]byte(`{"secret":`+secret+`}`), &key); err != nil || string(key.Secret) != "\x01\xff" {
			t.Errorf("the secret %s becomes %q: %v", secret, key.Secret, err)
		}
	}

	for path, values := range map[string]map[string]any{"/flows": {"after": "a1b2:7", "local": true}, "/events": {"after": json.Number("7")}} {
		_, operation := operationOf(document, "GET", path)
		for _, p := range parametersOf(operation) {
			name := p["name"].(string)
			if value, ok := values[name]; ok && validate(document, p["schema"], value) == nil {
				delete(values, name)
			}
		}
		if len(values) > 0 {
			t.Errorf("the parameters of %s cannot hold %v", path, values)
		}
	}
}
