package declaration

import (
	"encoding"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/docker/libnetwork/httpapi"
)

const schemaFile = "../../../docs/declaration.schema.json"

// object is one of JSON.
type object = map[string]any

// comments returns what package httpapi says of fields, by type and field.
func comments(t *testing.T) map[string]string {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "../../../httpapi/declaration.go", nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	out := make(map[string]string)
	ast.Inspect(file, func(node ast.Node) bool {
		spec, is := node.(*ast.TypeSpec)
		if !is {
			return true
		}
		if fields, is := spec.Type.(*ast.StructType); is {
			for _, field := range fields.Fields.List {
				for _, name := range field.Names {
					out[spec.Name.Name+"."+name.Name] = strings.Join(strings.Fields(field.Doc.Text()), " ")
				}
			}
		}
		return false
	})
	return out
}

// schemaOf says what Read takes for a type.
func schemaOf(t reflect.Type, comments map[string]string) object {
	scalar := object{"type": []any{"string", "number", "boolean"}}
	switch {
	case reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return object{"type": "string"}
	case t.Kind() == reflect.Pointer:
		return schemaOf(t.Elem(), comments)
	case t.Kind() == reflect.Bool:
		return object{"type": "boolean"}
	case t.Kind() == reflect.Int:
		return object{"type": "integer"}
	case t.Kind() == reflect.Slice:
		return object{"type": []any{"array", "null"}, "items": schemaOf(t.Elem(), comments)}
	case t.Kind() == reflect.Map:
		return object{"anyOf": []any{
			object{"type": []any{"object", "null"}, "additionalProperties": schemaOf(t.Elem(), comments)},
			object{"type": "array", "items": object{"type": "string"}},
		}}
	case t.Kind() != reflect.Struct:
		return scalar
	}
	properties := object{}
	for i := range t.NumField() {
		name, _, _ := strings.Cut(t.Field(i).Tag.Get("json"), ",")
		property := schemaOf(t.Field(i).Type, comments)
		if name == "allow" {
			property = object{"anyOf": []any{object{"type": "string"}, property}}
		}
		if (t == reflect.TypeFor[httpapi.DeclaredPolicy]() && name != "labels" && name != "egress") || name == "for" {
			one := object{"type": []any{"string", "object", "null"}, "additionalProperties": scalar}
			list := object{"type": "array", "items": one}
			if name == "ports" {
				one, list = scalar, object{"type": "array", "items": scalar, "minItems": 1}
			}
			property = object{"anyOf": []any{one, list}}
		}
		if text := comments[t.Name()+"."+t.Field(i).Name]; text != "" {
			property["description"] = text
		}
		properties[name] = property
	}
	return object{"type": []any{"object", "null"}, "additionalProperties": false, "properties": properties}
}

// TestSchema compares the schema for editors with the types; UPDATE=1 writes it.
func TestSchema(t *testing.T) {
	schema := schemaOf(reflect.TypeFor[httpapi.Declaration](), comments(t))
	schema["$schema"], schema["title"], schema["type"] = "https://json-schema.org/draft/2020-12/schema", "Networks from a file, for dnet apply", "object"
	schema["patternProperties"] = object{"^x-": object{}, `^\$schema$`: object{}}
	text, err := json.MarshalIndent(schema, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	text = append(text, '\n')
	if os.Getenv("UPDATE") != "" {
		if err := os.WriteFile(schemaFile, text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if there, err := os.ReadFile(schemaFile); err != nil || string(there) != string(text) {
		t.Errorf("%s is not what the types say (%v); write it with: UPDATE=1 go test ./cmd/internal/declaration -run TestSchema", schemaFile, err)
	}
	for text, fits := range map[string]bool{
		shop:                                    true,
		"networks: {a: }":                       true,
		"networks: {a: {subnet: x}}":            false,
		"networks: {a: 3}":                      false,
		"network: {}":                           false,
		"services: {a: {ports: 80}}":            false,
		"services: {a: {ports: [80]}}":          true,
		"containers: {a: {networks: [b]}}":      true,
		"networks: {a: {internal: perhaps}}":    false,
		"containers: {a: {networks: {b: [1]}}}": false,
	} {
		var value any
		if err := yaml.Unmarshal([]byte(text), &value); err != nil {
			t.Fatal(err)
		}
		if got := obeys(schema, value); got != fits {
			t.Errorf("the schema takes %q: %v, want %v", text, got, fits)
		}
		if _, err := read1(t, text); (err == nil) != fits {
			t.Errorf("Read takes %q: %v, want %v", text, err, fits)
		}
	}
}

// obeys holds a value to a schema, as far as schemaOf makes some.
func obeys(schema object, value any) bool {
	if any, is := schema["anyOf"].([]any); is {
		return slices.ContainsFunc(any, func(one interface{}) bool { return obeys(one.(object), value) })
	}
	types, several := schema["type"].([]any)
	if !several {
		types = []any{schema["type"]}
	}
	var is []any
	switch value := value.(type) {
	case nil:
		is = []any{"null"}
	case string:
		is = []any{"string"}
	case bool:
		is = []any{"boolean"}
	case int:
		is = []any{"integer", "number"}
	case float64:
		is = []any{"number"}
	case []any:
		items, _ := schema["items"].(object)
		is = []any{"array"}
		if items != nil && slices.ContainsFunc(value, func(one any) bool { return !obeys(items, one) }) {
			return false
		}
	case object:
		is = []any{"object"}
		properties, _ := schema["properties"].(object)
		for key, one := range value {
			below, known := properties[key].(object)
			if !known {
				below, known = schema["additionalProperties"].(object)
			}
			if !strings.HasPrefix(key, "x-") && (!known || !obeys(below, one)) {
				return false
			}
		}
	}
	return slices.ContainsFunc(types, func(t any) bool { return slices.Contains(is, t) })
}
