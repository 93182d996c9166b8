package httpserver

import (
	_ "embed" // for descriptionsFile
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
)

// descriptionsFile has the comments of package httpapi, which reflection cannot see, by "Type" and "Type.Field".
// TestDocumentIsWritten generates it.
//
//go:embed descriptions.json
var descriptionsFile string

// Document returns the OpenAPI 3.1 description of the API, generated from the route table and the request and response
// types.
func Document(version string) map[string]any {
	var descriptions map[string]string
	_ = json.Unmarshal([]byte(descriptionsFile), &descriptions) // a test compares the result with the comments
	return document(version, descriptions)
}

func document(version string, descriptions map[string]string) map[string]any {
	schemas := &schemas{made: make(map[string]any), asked: askedTypes(), descriptions: descriptions}
	paths := make(map[string]map[string]any)
	for _, r := range routes() {
		if paths[r.path] == nil {
			paths[r.path] = make(map[string]any)
		}
		paths[r.path][strings.ToLower(r.method)] = schemas.operation(r)
	}
	return map[string]any{
		"openapi": "3.1.0",
		"info": map[string]any{
			"title": "dnet", "version": version,
			"description": "Container networking API. Every path is also served under one prefix element, as in /v1.0/networks. " +
				"Errors are text, or JSON for clients that accept application/json.",
		},
		"paths": paths,
		// The empty requirement makes the token optional.
		"security": []any{map[string]any{}, map[string]any{"token": []string{}}},
		"components": map[string]any{"schemas": schemas.made, "securitySchemes": map[string]any{"token": map[string]any{
			"type": "http", "scheme": "bearer",
			"description": "The content of the daemon's token file. The Unix socket needs no token. TCP needs the token, a client certificate, or both.",
		}}},
	}
}

// schemas collects the JSON schemas of named types, by name.
type schemas struct {
	made map[string]any
	// asked is keyed by the names of the Go types that are used in request bodies.
	asked        map[string]any
	descriptions map[string]string
}

// askedTypes returns the types used in request bodies, by name.
func askedTypes() map[string]any {
	s := &schemas{made: make(map[string]any)}
	for _, r := range routes() {
		if r.in != nil {
			s.of(reflect.TypeOf(r.in()).Elem())
		}
	}
	return s.made
}

func (s *schemas) operation(r route) map[string]any {
	out := map[string]any{"summary": r.summary, "operationId": operationID(r)}
	var in []any
	for _, match := range parameters().FindAllStringSubmatch(r.path, -1) {
		in = append(in, map[string]any{
			"name": match[1], "in": "path", "description": pathParameter(match[1]), "required": true, "schema": map[string]any{"type": "string"},
		})
	}
	for _, p := range r.query {
		in = append(in, map[string]any{"name": p.name, "in": "query", "description": p.description, "schema": s.of(p.of)})
	}
	if in != nil {
		out["parameters"] = in
	}
	if r.in != nil {
		out["requestBody"] = map[string]any{
			"required": !r.optional, "content": content("application/json", s.of(reflect.TypeOf(r.in()).Elem())),
		}
	}
	success := map[string]any{"description": "success"}
	switch {
	case r.out != nil:
		kinds := content("application/json", s.of(reflect.TypeOf(r.out)))
		if r.lines != nil {
			kinds["application/x-ndjson"] = map[string]any{"schema": s.of(reflect.TypeOf(r.lines))}
		}
		success["content"] = kinds
	case strings.HasPrefix(r.content, "text/"):
		success["content"] = content(r.content, map[string]any{"type": "string"})
	case r.content != "":
		success["content"] = content(r.content, map[string]any{"type": "string", "format": "binary"})
	}
	responses := map[string]any{
		strconv.Itoa(r.status): success,
		"default": map[string]any{
			"description": "error, with the status of its kind",
			"content": map[string]any{
				"application/json": map[string]any{"schema": s.of(reflect.TypeFor[httpapi.Error]())},
				"text/plain":       map[string]any{"schema": map[string]any{"type": "string"}},
			},
		},
	}
	if r.unhealthyBody != nil {
		responses["503"] = map[string]any{"description": "unhealthy", "content": content("application/json", s.of(reflect.TypeOf(r.unhealthyBody)))}
	}
	out["responses"] = responses
	return out
}

// pathParameter describes the {name} in a route's path.
func pathParameter(name string) string {
	switch name {
	case "owner":
		return "The name of the declaration."
	case "recording", "peer":
		return "The name of the " + name + "."
	case "policy":
		return "The policy, as NAME or NAME.NETWORK."
	case "sandbox":
		return "The ID of the sandbox, or the name or ID of its container."
	case "endpoint", "service":
		return "The " + name + ", as NAME, NAME.NETWORK or ID."
	}
	return "The name or ID of the " + name + "."
}

func content(kind string, schema any) map[string]any {
	return map[string]any{kind: map[string]any{"schema": schema}}
}

// operationID returns a route's OpenAPI operation ID: its method and the words of its path.
func operationID(r route) string {
	words := strings.FieldsFunc(r.path, func(c rune) bool { return strings.ContainsRune("/{}.", c) })
	return strings.ToLower(r.method) + "-" + strings.Join(words, "-")
}

// of returns the schema of a type as encoding/json writes it. Integers have the formats int32 and int64, which all
// generators know, unless a field's tag names another. A byte slice is an array, which holds only for requests:
// encoding/json reads that form, but writes base64. It panics on a kind that it does not know, so a new field cannot get
// a wrong type unnoticed.
func (s *schemas) of(t reflect.Type) map[string]any {
	switch {
	case t == reflect.TypeFor[time.Time]():
		return map[string]any{"type": "string", "format": "date-time"}
	case t == reflect.TypeFor[json.RawMessage]() || t.Kind() == reflect.Interface:
		return map[string]any{}
	case t.Implements(textType()):
		return map[string]any{"type": "string"}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return s.of(t.Elem())
	case reflect.String:
		return map[string]any{"type": "string"}
	case reflect.Bool:
		return map[string]any{"type": "boolean"}
	case reflect.Slice:
		return map[string]any{"type": "array", "items": s.of(t.Elem())}
	case reflect.Map:
		return map[string]any{"type": "object", "additionalProperties": s.of(t.Elem())}
	case reflect.Struct:
		if _, known := s.made[t.Name()]; !known {
			s.made[t.Name()] = nil // a placeholder, which stops the recursion if the type contains itself
			s.made[t.Name()] = s.object(t)
		}
		return map[string]any{"$ref": "#/components/schemas/" + t.Name()}
	case reflect.Uint8, reflect.Uint16:
		return map[string]any{"type": "integer", "format": "int32", "minimum": 0, "maximum": 1<<t.Bits() - 1}
	case reflect.Uint32, reflect.Uint64:
		return map[string]any{"type": "integer", "format": "int64", "minimum": 0}
	case reflect.Int, reflect.Int64:
		return map[string]any{"type": "integer", "format": "int64"}
	case reflect.Float64:
		return map[string]any{"type": "number", "format": "double"}
	}
	panic(fmt.Sprintf("the OpenAPI document has no schema for %s", t))
}

// object returns the schema of a struct. In a response type, fields that are never omitted are required. In a request
// type none is, since missing fields default to zero.
func (s *schemas) object(t reflect.Type) map[string]any {
	properties := make(map[string]any)
	required := s.fields(t, properties)
	out := map[string]any{"type": "object", "description": s.descriptions[t.Name()], "properties": properties}
	if _, asked := s.asked[t.Name()]; !asked && len(required) > 0 {
		slices.Sort(required)
		out["required"] = required
	}
	return out
}

// fields fills in the schemas of a struct's fields, and returns the names of those that
// encoding/json never leaves out.
func (s *schemas) fields(t reflect.Type, into map[string]any) (always []string) {
	for field := range fieldsOf(t) {
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		if field.Anonymous && name == "" {
			always = append(always, s.fields(field.Type, into)...)
			continue
		}
		if name == "" {
			name = field.Name
		}
		property := s.of(field.Type)
		property["description"] = s.descriptions[t.Name()+"."+field.Name]
		if format := field.Tag.Get("format"); format != "" {
			property["format"] = format
		}
		into[name] = property
		if options == "" {
			always = append(always, name)
		}
	}
	return always
}

// textType returns the reflect.Type of encoding.TextMarshaler.
func textType() reflect.Type { return reflect.TypeFor[encoding.TextMarshaler]() }

func fieldsOf(t reflect.Type) func(func(reflect.StructField) bool) {
	return func(yield func(reflect.StructField) bool) {
		for i := range t.NumField() {
			if !yield(t.Field(i)) {
				return
			}
		}
	}
}
