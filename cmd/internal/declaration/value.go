package declaration

import (
	"encoding"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/httpapi"
)

// reader decodes one file. It continues after an invalid value, so that the user sees all mistakes at once.
type reader struct {
	file     string
	places   map[string]string // maps paths such as "networks/web" to their file and line
	problems []error
	refused  int // counts all errors, including those beyond maxProblems
}

// maxProblems is the maximum number of errors listed to the user.
const maxProblems = 10

// place returns a node's file and line. Generated nodes have no line.
func (r *reader) place(node *yaml.Node) string {
	if node.Line == 0 {
		return r.file
	}
	return fmt.Sprintf("%s:%d", r.file, node.Line)
}

func (r *reader) refuse(node *yaml.Node, path, format string, args ...any) {
	if r.refused++; r.refused > maxProblems {
		return
	}
	where := ""
	if path != "" {
		where += strings.ReplaceAll(path, "/", ".") + ": "
	}
	r.problems = append(r.problems, invalid("%s: %s", r.place(node), inputfile.Shorten(where+fmt.Sprintf(format, args...))))
}

// entry is a key of a mapping with its value.
type entry struct{ key, value *yaml.Node }

// entries returns a mapping's entries, including those merged with "<<". Its own keys take precedence.
func (r *reader) entries(node *yaml.Node, path string) (out []entry) {
	lines := make(map[string]int)
	var taken []*yaml.Node
	for i := 0; i+1 < len(node.Content); i += 2 {
		key, value := node.Content[i], node.Content[i+1]
		if key.Tag == "!!merge" {
			taken = append(taken, value)
			continue
		}
		if key.Kind != yaml.ScalarNode {
			r.refuse(key, path, "a key must be a single word")
			continue
		}
		if line, twice := lines[key.Value]; twice {
			r.refuse(key, path, "%q is already defined on line %d", key.Value, line)
			continue
		}
		lines[key.Value] = key.Line
		out = append(out, entry{key, value})
	}
	for _, from := range taken {
		for _, one := range inputfile.Items(from) {
			if one = inputfile.Resolved(one); one.Kind != yaml.MappingNode {
				r.refuse(one, path, "<< can only merge a mapping")
				continue
			}
			for _, e := range r.entries(one, path) {
				if _, own := lines[e.key.Value]; !own {
					lines[e.key.Value] = e.key.Line
					out = append(out, e)
				}
			}
		}
	}
	return out
}

// value decodes a YAML node into a Go value. The path argument locates the node in the document, as in "networks/web".
func (r *reader) value(node *yaml.Node, into reflect.Value, path string) {
	if node = inputfile.Resolved(node); node.Tag == "!!null" {
		return // a key without a value keeps the defaults; for example, "web:" declares a network with default settings
	}
	if text, is := into.Addr().Interface().(encoding.TextUnmarshaler); is {
		if node.Kind != yaml.ScalarNode || text.UnmarshalText([]byte(node.Value)) != nil {
			r.refuse(node, path, "%s: want %s", shown(node), wanted(into.Type()))
		}
		return
	}
	switch into.Kind() {
	case reflect.Pointer:
		into.Set(reflect.New(into.Type().Elem()))
		r.value(node, into.Elem(), path)
	case reflect.Struct:
		r.fields(node, into, path)
		if n, is := into.Addr().Interface().(*httpapi.DeclaredNetwork); is {
			r.checkIPv6(node, n, path)
		}
	case reflect.Map:
		r.mapping(node, into, path)
	case reflect.Slice:
		if node.Kind != yaml.SequenceNode {
			r.refuse(node, path, "%s: want a list", shown(node))
			return
		}
		for i, one := range node.Content {
			value := reflect.New(into.Type().Elem()).Elem()
			r.value(one, value, fmt.Sprintf("%s[%d]", path, i))
			into.Set(reflect.Append(into, value))
		}
	default:
		r.scalar(node, into, path)
	}
}

func (r *reader) scalar(node *yaml.Node, into reflect.Value, path string) {
	fits := node.Kind == yaml.ScalarNode
	if fits {
		switch into.Kind() {
		case reflect.Bool:
			value, err := strconv.ParseBool(node.Value)
			fits = err == nil && node.Tag == "!!bool"
			into.SetBool(value)
		case reflect.Int:
			value, err := strconv.Atoi(node.Value)
			fits = err == nil
			into.SetInt(int64(value))
		default:
			into.SetString(node.Value)
		}
	}
	if !fits {
		r.refuse(node, path, "%s: want %s", shown(node), wanted(into.Type()))
	}
}

// shown describes an invalid node for an error message.
func shown(node *yaml.Node) string {
	switch node.Kind {
	case yaml.MappingNode:
		return "is a mapping"
	case yaml.SequenceNode:
		return "is a list"
	}
	return fmt.Sprintf("%.80q", node.Value)
}

func wanted(t reflect.Type) string {
	switch {
	case t == reflect.TypeFor[netip.Prefix]():
		return "a subnet, such as 10.88.0.0/24"
	case t == reflect.TypeFor[netip.Addr]():
		return "an IP address"
	case t.Kind() == reflect.Bool:
		return "true or false"
	case t.Kind() == reflect.Int:
		return "a whole number"
	}
	return "a string"
}

func (r *reader) fields(node *yaml.Node, into reflect.Value, path string) {
	if node.Kind != yaml.MappingNode {
		r.refuse(node, path, "%s: want a mapping with the keys %s", shown(node), strings.Join(keys(into.Type()), ", "))
		return
	}
	names := keys(into.Type())
	policy, _ := into.Addr().Interface().(*httpapi.DeclaredPolicy)
	egress, _ := into.Addr().Interface().(*httpapi.EgressRule)
	for _, e := range r.entries(node, path) {
		i := slices.Index(names, e.key.Value)
		switch {
		case policy != nil && r.policyField(policy, e, joined(path, e.key.Value)):
		case egress != nil && r.egressField(egress, e, joined(path, e.key.Value)):
		case i >= 0:
			r.value(e.value, into.Field(i), joined(path, e.key.Value))
		case path == "" && e.key.Value == ExtensionKey && hasSection(e.value):
			r.refuse(e.key, path, "%s is for Compose files; move its content to the top level", ExtensionKey)
		case path == "" && (strings.HasPrefix(e.key.Value, "x-") || e.key.Value == "$schema"): // ignore these top-level keys, which hold YAML anchors and editor settings
		default:
			r.refuse(e.key, path, "key %q: want one of %s", e.key.Value, strings.Join(names, ", "))
		}
	}
}

// checkIPv6 reports an error if a network has both an IPv6 subnet and "enable_ipv6: false". Without this check, the
// subnet would make the daemon enable IPv6 anyway.
func (r *reader) checkIPv6(node *yaml.Node, n *httpapi.DeclaredNetwork, path string) {
	for _, s := range n.IPAM.Config {
		if n.EnableIPv6 || !s.Subnet.Addr().Is6() {
			continue
		}
		if off := inputfile.Fields(node)["enable_ipv6"]; off != nil && off.Tag == "!!bool" {
			r.refuse(off, path, "enable_ipv6 is false, but subnet %s enables IPv6; remove one of them", s.Subnet)
		}
	}
}

// keys returns the JSON names of the fields of the struct type t, in declaration order.
func keys(t reflect.Type) (out []string) {
	for i := range t.NumField() {
		name, _, _ := strings.Cut(t.Field(i).Tag.Get("json"), ",")
		out = append(out, name)
	}
	return out
}

func joined(path, key string) string { return strings.TrimPrefix(path+"/"+key, "/") }

// mapping decodes a YAML mapping into a Go map. Like Compose, it also accepts a YAML list. Each list item is either a
// "key=value" string, or just a key, which gets the default value.
func (r *reader) mapping(node *yaml.Node, into reflect.Value, path string) {
	var all []entry
	switch node.Kind {
	case yaml.MappingNode:
		all = r.entries(node, path)
	case yaml.SequenceNode:
		for _, one := range node.Content {
			if one = inputfile.Resolved(one); one.Kind != yaml.ScalarNode {
				r.refuse(one, path, "%s: want a name", shown(one))
				continue
			}
			key, value := *one, *one
			value.Value, value.Tag = "", "!!null"
			if into.Type().Elem().Kind() == reflect.String {
				key.Value, value.Value, _ = strings.Cut(one.Value, "=")
				value.Tag = "!!str"
			}
			all = append(all, entry{&key, &value})
		}
	default:
		r.refuse(node, path, "%s: want a mapping", shown(node))
		return
	}
	if into.IsNil() {
		into.Set(reflect.MakeMap(into.Type()))
	}
	for _, e := range all {
		place := joined(path, e.key.Value)
		if into.Type().Elem().Kind() == reflect.Struct {
			if before := r.places[place]; before != "" {
				r.refuse(e.key, path, "%q is already declared at %s", e.key.Value, before)
				continue
			}
			r.places[place] = r.place(e.key)
		}
		value := reflect.New(into.Type().Elem()).Elem()
		r.value(e.value, value, place)
		into.SetMapIndex(reflect.ValueOf(e.key.Value).Convert(into.Type().Key()), value)
	}
}
