package cnm

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ParseSelector splits a selector such as "app=web,tier=front" into its labels. Policy.Check validates them.
func ParseSelector(text string) (map[string]string, error) {
	if !utf8.ValidString(text) { // JSON would replace the bytes before the daemon checks them
		return nil, invalid("selector %q: is not UTF-8", text)
	}
	out := make(map[string]string)
	for pair := range strings.SplitSeq(text, ",") {
		key, value, is := strings.Cut(pair, "=")
		if key = strings.TrimSpace(key); key == "" || !is {
			return nil, invalid("selector %q: want key=value pairs separated by commas, such as app=db or name=db", text)
		}
		if _, twice := out[key]; twice {
			return nil, invalid("selector %q: no container has the label %q twice", text, key)
		}
		out[key] = strings.TrimSpace(value)
	}
	return out, nil
}

// FormatSelector formats labels in the syntax of ParseSelector.
func FormatSelector(labels map[string]string) string {
	var out []string
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		out = append(out, key+"="+labels[key])
	}
	return strings.Join(out, ",")
}

// CheckSelector returns an error for a selector that is not a plain list of key=value labels, for example one that uses
// an operator such as "!=". Taken literally, such a selector would match no container, and leave the intended containers
// unprotected.
func CheckSelector(labels map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(labels)) {
		value, problem := labels[key], ""
		first, _, second := strings.Cut(value, "=")
		switch {
		case key == "":
			problem = "the key is empty"
		case !utf8.ValidString(key), !utf8.ValidString(value):
			problem = "is not UTF-8"
		case key != strings.TrimSpace(key), value != strings.TrimSpace(value), strings.ContainsFunc(key+value, unicode.IsControl):
			problem = "has surrounding spaces or control characters"
		case strings.ContainsAny(key, "!<>~"), second && first == "":
			problem = "the only operator is ="
		case strings.ContainsAny(key, `=,{}"'`), key[0] == '[', value == "" && strings.Contains(key, ":"):
			problem = "the key is not a label name"
		case strings.Contains(value, ","), second && strings.ContainsAny(first, " ;&|"):
			problem = "the value holds more than one label or value"
		default:
			continue
		}
		return invalid("selector with key %q and value %q: %s; want labels such as app=db,tier=back", key, value, problem)
	}
	return nil
}

// SameSelectors reports whether two policies have the same targets and sources.
func (p *Policy) SameSelectors(o *Policy) bool {
	return maps.Equal(p.To, o.To) && slices.EqualFunc(p.From, o.From, func(a, b PolicyPeer) bool { return a.String() == b.String() })
}

// PolicyWarnings returns a warning for each selector of p that matches no container. containers holds the labels of
// each container in the network.
func (n *Network) PolicyWarnings(p *Policy, containers []map[string]string) (out []string) {
	if p.Egress != nil {
		return n.egressWarnings(p, containers)
	}
	unmatched := func(selector map[string]string) bool {
		return len(selector) > 0 && !slices.ContainsFunc(containers, func(has map[string]string) bool { return Selected(selector, has) })
	}
	name := p.Name + "." + n.Name
	if len(p.To) > 0 && selectsNone(p.To, containers) {
		text := fmt.Sprintf("policy %q: to %q selects no container, so the policy protects nothing", name, FormatSelector(p.To))
		if err := CheckSelector(p.To); err != nil {
			text += ": " + err.Error()
		}
		out = append(out, text)
	}
	if unknown := unlabelled(p.To, containers); unknown > 0 {
		out = append(out, fmt.Sprintf("policy %q: the runtime does not report the labels of %d of the network's containers, so to %q leaves them open; select them with name=, or see dnet doctor",
			name, unknown, FormatSelector(p.To)))
	}
	var sources []PolicyPeer
	for _, peer := range p.From {
		if unmatched(peer.Labels) {
			sources = append(sources, peer)
		}
	}
	const listed = 5
	for _, peer := range sources[:min(len(sources), listed)] {
		out = append(out, fmt.Sprintf("policy %q: from %q selects no container", name, peer))
	}
	if len(sources) > listed {
		out = append(out, fmt.Sprintf("policy %q: %d more sources select no container", name, len(sources)-listed))
	}
	return out
}

// unlabelled counts the containers for which the selector is undecided. The labels of such a container could not be read
// from the container runtime. Its known labels neither satisfy nor contradict the selector.
func unlabelled(selector map[string]string, containers []map[string]string) (count int) {
	for _, has := range containers {
		if has[LabelRuntimeLabels] != LabelsUnavailable || Selected(selector, has) {
			continue
		}
		known := maps.Clone(selector)
		maps.DeleteFunc(known, func(key, _ string) bool { _, is := has[key]; return !is })
		if Selected(known, has) {
			count++
		}
	}
	return count
}
