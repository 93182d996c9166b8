package command

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strings"
	"text/template"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v4"

	"github.com/docker/libnetwork/internal/cnm"
)

// shortID is the number of characters to which IDs are truncated for display.
const shortID = 12

// cut truncates an ID for display, unless the whole argument is true.
func cut(id string, whole bool) string {
	if whole || len(id) <= shortID {
		return id
	}
	return id[:shortID]
}

// cutName shortens a container ID for display, unless the "whole" parameter is true. It shortens only long hexadecimal
// IDs. Any other ID may be a name that the user chose, and is returned in full.
func cutName(name string, whole bool) string {
	if whole {
		return name
	}
	return cnm.ShortenID(name)
}

// cutNames joins container names, and shortens the IDs among them.
func cutNames(names []string) string {
	var out []string
	for _, name := range names {
		out = append(out, cutName(name, false))
	}
	return strings.Join(out, " ")
}

// formatter prints values in the format given by --format. It implements pflag.Value, so an invalid format is rejected
// before the command runs.
type formatter struct {
	app *app
	// text is "table", "json", "yaml" or a template.
	text     string
	template *template.Template
	// heading is the header line of a "table TEMPLATE" format, or empty.
	heading string
	// of is the type of the values that the template is executed with.
	of reflect.Type
}

// addFormat adds the --format flag to cmd. T is the type of the values that a --format template is executed with. For a
// list, T is the item type, and the template is executed once per item.
func addFormat[T any](a *app, cmd *cobra.Command, form *formatter, normal string) {
	bindFormat[T](a, cmd, form, normal, "")
}

// bindFormat is like addFormat, with an optional shorthand letter.
func bindFormat[T any](a *app, cmd *cobra.Command, form *formatter, normal, letter string) {
	*form = formatter{app: a, text: normal, of: reflect.TypeFor[T]()}
	usage := fmt.Sprintf("output format: table, json, yaml, or a Go template such as '{{.%s}}'", fieldNames(form.of)[0])
	cmd.Flags().VarP(form, "format", letter, usage)
	_ = cmd.RegisterFlagCompletionFunc("format", cobra.FixedCompletions([]string{"table", "json", "yaml"}, cobra.ShellCompDirectiveNoFileComp))
}

// String implements pflag.Value.
func (f *formatter) String() string { return f.text }

// Type implements pflag.Value.
func (*formatter) Type() string { return "string" }

// Set implements pflag.Value. It accepts a format's name, or a template whose fields exist.
func (f *formatter) Set(text string) error {
	f.text, f.template, f.heading = text, nil, ""
	switch {
	case text == "table", text == "json", text == "yaml":
		return nil
	case !strings.Contains(text, "{{"):
		return errors.New("want table, json, yaml, or a Go template such as '{{." + fieldNames(f.of)[0] + "}}'")
	}
	body, isTable := strings.CutPrefix(unescape(text), "table ")
	if isTable {
		f.heading = headingOf(body)
	}
	parsed, err := template.New("format").Funcs(dockerFunctions()).Funcs(template.FuncMap{
		"json": func(v any) (string, error) {
			text, err := marshal(v, "")
			return string(bytes.TrimSpace(text)), err
		},
		"join": strings.Join, "split": strings.Split, "upper": strings.ToUpper, "lower": strings.ToLower,
		"short": func(id string) string { return cut(id, false) },
	}).Parse(body)
	if err != nil {
		return err
	}
	f.template = parsed
	return checkFields(parsed, f.of)
}

// unescape expands \t and \n in a --format template, as Docker does. It leaves the text between {{ and }} unchanged,
// because the template parser handles escapes there.
func unescape(text string) string {
	escapes := strings.NewReplacer(`\t`, "\t", `\n`, "\n")
	pieces := strings.Split(text, "{{")
	pieces[0] = escapes.Replace(pieces[0])
	for i, piece := range pieces[1:] {
		if action, plain, closed := strings.Cut(piece, "}}"); closed {
			pieces[i+1] = action + "}}" + escapes.Replace(plain)
		}
	}
	return strings.Join(pieces, "{{")
}

// headingOf derives a table's header line from a template. It replaces each action, such as {{.Name}}, with the
// action's last field name in upper case.
func headingOf(text string) string {
	field := regexp.MustCompile(`\{\{[^}]*\.(\w+)[^}]*\}\}`)
	return strings.ToUpper(field.ReplaceAllString(text, "$1"))
}

// print prints one value as JSON or YAML, or through the template.
func (f *formatter) print(value any) error {
	switch f.text {
	case "json":
		text, err := marshal(value, "    ")
		if err != nil {
			return err
		}
		f.app.printf("%s", text)
		return nil
	case "yaml":
		return f.printYAML(value)
	}
	return f.execute(f.app.out, value)
}

func (f *formatter) execute(out io.Writer, value any) error {
	if f.of.Kind() == reflect.Interface {
		// The template was first checked against an interface type, which has no fields. Check it again against the
		// value's concrete type.
		of := formatter{app: f.app, of: reflect.TypeOf(value)}
		if err := of.Set(f.text); err != nil {
			return invalid("format", f.text, err.Error())
		}
		f = &of
	}
	if f.app.outTerminal && !strings.Contains(f.text, "\x1b") { // escape control characters, unless the template has its own colour codes
		out = escaping{out}
	}
	if err := f.template.Execute(out, value); err != nil {
		if f.app.out.err != nil {
			return f.app.out.err
		}
		return invalid("format", f.text, err.Error())
	}
	_, _ = fmt.Fprintln(out) // a write error is remembered by app.out
	return nil
}

// printList prints a list as JSON or YAML, or each item through the template.
func printList[T any](f *formatter, items []T) error {
	if f.template == nil {
		return f.print(append([]T{}, items...)) // an empty list is [], not null
	}
	var out io.Writer = f.app.out
	if f.heading != "" {
		table := f.app.tabs()
		defer table.Flush() //nolint:errcheck // the output remembers its errors
		_, _ = fmt.Fprintln(table, f.heading)
		out = table
	}
	for _, item := range items {
		if err := f.execute(out, item); err != nil {
			return err
		}
	}
	return nil
}

func marshal(value any, indent string) ([]byte, error) {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", indent)
	err := encoder.Encode(value)
	return escapeJSON(out.Bytes()), err
}

// printYAML prints a value as YAML, with the keys and order of its JSON form.
func (f *formatter) printYAML(value any) error {
	text, err := marshal(value, "")
	if err != nil {
		return err
	}
	var node yaml.Node
	if err := yaml.Unmarshal(text, &node); err != nil {
		return err
	}
	restyle(&node)
	encoder := yaml.NewEncoder(f.app.out)
	encoder.SetIndent(2)
	if err := encoder.Encode(&node); err != nil {
		return err
	}
	return encoder.Close()
}

func restyle(node *yaml.Node) {
	if len(node.Content) > 0 || (node.Kind == yaml.ScalarNode && node.Value != "<<" && escape(node.Value) == node.Value) {
		node.Style = 0
	}
	for _, below := range node.Content {
		restyle(below)
	}
}

// colour wraps text in a terminal colour.
func (a *app) colour(code, text string) rendered {
	text = escape(text)
	if !a.outTerminal || a.Getenv("NO_COLOR") != "" || a.Getenv("TERM") == "dumb" {
		return rendered(text)
	}
	return rendered("\x1b[" + code + "m" + text + "\x1b[0m")
}

// ANSI colour codes.
const (
	red    = "31"
	green  = "32"
	yellow = "33"
)
