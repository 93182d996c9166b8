package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
)

// api is the parts of the OpenAPI document that the site shows.
type api struct {
	Paths      map[string]map[string]operation
	Components struct{ Schemas map[string]*schema }
}

type operation struct {
	Summary    string
	Parameters []struct {
		Name, In, Description string
		Schema                *schema
	}
	RequestBody body
	Responses   map[string]body
}

// body has a schema for each media type.
type body struct {
	Content map[string]struct{ Schema *schema }
}

type schema struct {
	Ref                         string `json:"$ref"`
	Type, Format, Description   string
	Items, AdditionalProperties *schema
	Properties                  map[string]*schema
	Required                    []string
}

func readAPI(tree fs.FS) (a api, _ error) {
	const name = "httpapi/openapi.json"
	text, err := fs.ReadFile(tree, name)
	if err != nil {
		return a, err
	}
	if err := json.Unmarshal(text, &a); err != nil {
		return a, fmt.Errorf("%s: %w", name, err)
	}
	return a, nil
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

func (a api) routesPage() string {
	var out strings.Builder
	out.WriteString("# REST routes\n\nGenerated from the [OpenAPI document](../../httpapi/openapi.json). " +
		"Any route can also answer with an [error](rest-api.md#errors).\n")
	group := ""
	for _, pattern := range sortedKeys(a.Paths) {
		if first, _, _ := strings.Cut(pattern[1:], "/"); first != group {
			group = first
			fmt.Fprintf(&out, "\n## /%s\n", group)
		}
		for _, method := range sortedKeys(a.Paths[pattern]) {
			// Outside code, a final {name} would be taken for the heading's attributes.
			fmt.Fprintf(&out, "\n### `%s %s`\n\n%s", strings.ToUpper(method), pattern, a.Paths[pattern][method].markdown())
		}
	}
	return out.String()
}

func (o operation) markdown() string {
	var out strings.Builder
	fmt.Fprintf(&out, "%s%s.\n\n", strings.ToUpper(o.Summary[:1]), escape(o.Summary[1:]))
	if len(o.Parameters) > 0 {
		out.WriteString("| Parameter | In | Type | Description |\n|---|---|---|---|\n")
		for _, p := range o.Parameters {
			fmt.Fprintf(&out, "| `%s` | %s | %s | %s |\n", p.Name, p.In, p.Schema.typeName(), escape(p.Description))
		}
		out.WriteString("\n")
	}
	if types := o.RequestBody.types(); types != "" {
		fmt.Fprintf(&out, "- Request: %s\n", types)
	}
	for _, status := range sortedKeys(o.Responses) {
		if status != "default" {
			fmt.Fprintf(&out, "- Response %s: %s\n", status, cmp.Or(o.Responses[status].types(), "no body"))
		}
	}
	return out.String()
}

func (b body) types() string {
	var out []string
	for _, media := range sortedKeys(b.Content) {
		name := b.Content[media].Schema.typeName()
		if media != "application/json" {
			name += " as `" + media + "`"
		}
		out = append(out, name)
	}
	return strings.Join(out, ", or ")
}

func (a api) schemasPage() string {
	var out strings.Builder
	out.WriteString("# REST bodies\n\nThe objects that the [routes](rest-routes.md) take and return. " +
		"A response always has the fields in **bold**, and leaves the others out when they are zero or empty.\n")
	for _, name := range sortedKeys(a.Components.Schemas) {
		s := a.Components.Schemas[name]
		fmt.Fprintf(&out, "\n## %s\n\n%s\n\n| Field | Type | Description |\n|---|---|---|\n", name, escape(s.Description))
		for _, field := range sortedKeys(s.Properties) {
			shown := "`" + field + "`"
			if slices.Contains(s.Required, field) {
				shown = "**" + shown + "**"
			}
			fmt.Fprintf(&out, "| %s | %s | %s |\n", shown, s.Properties[field].typeName(), escape(s.Properties[field].Description))
		}
	}
	return out.String()
}

// typeName describes a type in a few words, with a link for a named one.
func (s *schema) typeName() string {
	switch {
	case s.Ref != "":
		name := path.Base(s.Ref)
		return fmt.Sprintf("[%s](%s#%s)", name, path.Base(schemasPage), strings.ToLower(name))
	case s.Items != nil:
		return "array of " + s.Items.typeName()
	case s.AdditionalProperties != nil:
		return "map of " + s.AdditionalProperties.typeName()
	case s.Type == "string" && s.Format != "":
		return "string (" + s.Format + ")"
	}
	return cmp.Or(s.Type, "any")
}

// escape keeps the characters of a description from being read as Markdown, except for its inline code.
func escape(text string) string {
	special := strings.NewReplacer("*", `\*`, "_", `\_`, "<", `\<`, "[", `\[`, "|", `\|`)
	pieces := strings.Split(text, "`")
	for i := 0; i < len(pieces); i += 2 {
		pieces[i] = special.Replace(pieces[i])
	}
	return strings.Join(pieces, "`")
}
