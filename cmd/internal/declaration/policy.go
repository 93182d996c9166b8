package declaration

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// policyField decodes a policy's "to", "from" or "ports" field into p, and returns true. These fields use the same
// syntax as the flags of "dnet policy create". For any other field it returns false.
func (r *reader) policyField(p *httpapi.DeclaredPolicy, e entry, path string) bool {
	node := inputfile.Resolved(e.value)
	switch e.key.Value {
	case "to":
		if node.Tag == "!!null" && node.Value == "" {
			r.refuse(e.key, path, "has no value; omit it to select the whole network")
		}
		p.To = r.selector(node, path)
	case "from":
		p.From = r.sources(node, path)
		r.checkEach(node, path, func(text string) error { _, err := cnm.ParsePolicy("", []string{text}, nil); return err })
	case "ports":
		if len(node.Content) == 0 && node.Value == "" {
			r.refuse(e.key, path, "%v", cnm.ErrNoPorts)
			break
		}
		r.value(&yaml.Node{Kind: yaml.SequenceNode, Content: inputfile.Items(node)}, reflect.ValueOf(&p.Ports).Elem(), path)
		r.checkEach(node, path, func(text string) error { _, err := cnm.ParsePolicyPorts(text); return err })
	case "egress":
		if node.Tag == "!!null" {
			r.refuse(e.key, path, "has no value; write {allow: [none]} to allow nothing")
		}
		return false
	default:
		return false
	}
	return true
}

// egressField decodes one field of an egress policy. It returns false for fields that it does not handle.
func (r *reader) egressField(p *httpapi.EgressRule, e entry, path string) bool {
	node := inputfile.Resolved(e.value)
	switch e.key.Value {
	case "for":
		if node.Tag == "!!null" && node.Value == "" {
			r.refuse(e.key, path, "has no value; omit it to select the whole network")
		}
		p.For = r.selector(node, path)
	case "allow":
		p.Allow = r.destinations(node, path)
		r.checkEach(node, path, func(text string) error { _, err := cnm.ParseEgress([]string{text}, false); return err })
	case "keep_open":
		r.value(node, reflect.ValueOf(&p.KeepOpen).Elem(), path)
		if _, err := cnm.ParseKeepOpen(p.KeepOpen); err != nil {
			r.refuse(node, path, "%v", err)
		}
	default:
		return false
	}
	return true
}

// checkEach validates each item of a list, and reports an error with the item's own line number. The daemon would
// reject an invalid item too, but could report only the line of the enclosing network.
func (r *reader) checkEach(node *yaml.Node, path string, check func(text string) error) {
	for _, item := range inputfile.Items(node) {
		if item = inputfile.Resolved(item); item.Kind != yaml.ScalarNode {
			continue
		}
		if err := check(item.Value); err != nil {
			r.refuse(item, path, "%v", err)
		}
	}
}

// destinations decodes an egress policy's allowed destinations, given as one value or a list.
func (r *reader) destinations(node *yaml.Node, path string) (out []string) {
	all := inputfile.Items(node)
	for i, item := range all {
		if i > 0 {
			r.checkSplit(all[i-1], item, path)
		}
		if i > 0 && strings.HasPrefix(all[i-1].Value, "network:") && adjacent(all[i-1], item) {
			r.refuse(item, path, `YAML splits %[1]s,%[2]s at the comma; write "%[1]s,%[2]s" in quotes`, all[i-1].Value, item.Value)
		}
		if item = inputfile.Resolved(item); item.Kind != yaml.ScalarNode {
			r.refuse(item, path, `%s: want a destination as text, such as "example.org:443" or "app=db:5432"`, shown(item))
		}
		out = append(out, item.Value)
	}
	return out
}

// selector reads "app=db,tier=back", a mapping of labels, or a list of either.
func (r *reader) selector(node *yaml.Node, path string) (out map[string]string) {
	add := func(at *yaml.Node, key, value string) {
		if _, twice := out[key]; twice {
			r.refuse(at, path, "label %q is given twice, so no container can match", key)
		}
		if out == nil {
			out = make(map[string]string)
		}
		out[key] = value
	}
	parse := func(text *yaml.Node) {
		labels, err := cnm.ParseSelector(text.Value)
		if err != nil {
			r.refuse(text, path, "%v", err)
		}
		for _, key := range slices.Sorted(maps.Keys(labels)) {
			add(text, key, labels[key])
		}
	}
	for _, item := range inputfile.Items(node) {
		if item = inputfile.Resolved(item); item.Kind != yaml.MappingNode {
			parse(item)
			continue
		}
		for _, e := range r.entries(item, path) {
			switch value := inputfile.Resolved(e.value); {
			case value.Tag == "!!null": // YAML parses {app=db} as the key "app=db" with a null value
				parse(e.key)
			case value.Kind == yaml.ScalarNode:
				add(e.key, e.key.Value, value.Value)
			default:
				r.refuse(value, path, "label %q: %s: want one value", e.key.Value, shown(value))
			}
		}
	}
	return out
}

// sources decodes an ingress policy's allowed sources, given as one value or a list.
func (r *reader) sources(node *yaml.Node, path string) (out []string) {
	all := inputfile.Items(node)
	for i, item := range all {
		if i > 0 {
			r.checkSplit(all[i-1], item, path)
		}
		if item = inputfile.Resolved(item); item.Kind == yaml.ScalarNode {
			out = append(out, item.Value)
			continue
		}
		labels := r.selector(item, path)
		if name, is := labels["network"]; is {
			r.refuse(item, path, "is ambiguous; write network:%[1]s for the network, or network=%[1]s for a label", name)
		} else if err := cnm.CheckSelector(labels); err != nil {
			r.refuse(item, path, "%v", err)
		}
		out = append(out, cnm.FormatSelector(labels))
	}
	return out
}

func (r *reader) checkSplit(a, b *yaml.Node, path string) {
	if splitSelector(a, b) {
		r.refuse(b, path, `%[1]s,%[2]s is ambiguous in a list; write "%[1]s,%[2]s" in quotes to require both labels, or add a space after the comma to allow either`, a.Value, b.Value)
	}
}

// splitSelector reports whether two list items look like one label selector that YAML has split at the comma, as in
// [app=web,tier=front]. The difference matters: two list items match a container that has either label, whereas one
// selector requires both.
func splitSelector(a, b *yaml.Node) bool {
	keyA, _, labelA := strings.Cut(a.Value, "=")
	keyB, _, labelB := strings.Cut(b.Value, "=")
	return labelA && labelB && keyA != keyB && adjacent(a, b)
}

// adjacent reports whether the YAML list items a and b are unquoted and separated by a comma without spaces, as in
// [a,b].
func adjacent(a, b *yaml.Node) bool {
	return a.Style == 0 && b.Style == 0 && a.Line == b.Line && a.Column+utf8.RuneCountInString(a.Value)+1 == b.Column
}

// CheckExtensions rejects ambiguous policy lists in the x-dnet sections of a Compose file. An example is
// [app=web,tier=front], which looks like one selector but which YAML splits into two. The check needs the original
// YAML, because the Compose loader's result no longer shows how the list was written.
func CheckExtensions(file string, node *yaml.Node) error {
	r := reader{file: file}
	top := inputfile.Fields(node)
	networks := slices.Collect(maps.Values(inputfile.Fields(inputfile.Fields(top[ExtensionKey])["networks"])))
	for _, n := range inputfile.Fields(top["networks"]) {
		networks = append(networks, inputfile.Fields(n)[ExtensionKey])
	}
	for _, n := range networks {
		for name, policy := range inputfile.Fields(inputfile.Fields(n)["policies"]) {
			r.sources(inputfile.Fields(policy)["from"], "policies/"+name+"/from")
			r.destinations(inputfile.Fields(inputfile.Fields(policy)["egress"])["allow"], "policies/"+name+"/egress/allow")
		}
	}
	return r.err()
}
