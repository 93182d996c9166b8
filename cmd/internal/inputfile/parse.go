package inputfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// These are the maximum nesting depth, number of values and size of an input file. They apply after YAML aliases are
// expanded.
const (
	maxDepth    = 100
	maxValues   = 500_000
	maxExpanded = 16 << 20 // bytes of text
)

// Parse returns the non-empty documents of a YAML or JSON file. It checks the nodes against limits on nesting and size,
// so callers can walk them recursively, even through YAML aliases.
func Parse(name string, text []byte) ([]*yaml.Node, error) {
	if err := CheckUTF8(name, text); err != nil {
		return nil, err
	}
	// Reject a file with too many values before parsing it. Counting commas and newlines gives an estimate, and is far
	// cheaper than building the YAML nodes.
	if bytes.Count(text, []byte(","))+bytes.Count(text, []byte("\n")) > 2*maxValues {
		return nil, invalid("%s: has more than the limit of %d values", name, maxValues)
	}
	parse := ParseJSON
	if !json.Valid(text) {
		parse = parseYAML
	}
	all, err := parse(text)
	if err != nil {
		return nil, invalid("%s: %s", name, Shorten(err.Error()))
	}
	var out []*yaml.Node
	e := expansion{open: make(map[*yaml.Node]bool)}
	for _, node := range all {
		if err := e.walk(node, 0); err != nil {
			return nil, invalid("%s: %v", name, err)
		}
		if node.Tag != "!!null" {
			out = append(out, node)
		}
	}
	return out, nil
}

// CheckUTF8 refuses other encodings, whose characters a JSON decoder would replace silently.
func CheckUTF8(name string, text []byte) error {
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if !utf8.Valid(line) {
			return invalid("%s: line %d: is not UTF-8; save the file in that encoding", name, number)
		}
	}
	return nil
}

func parseYAML(text []byte) (out []*yaml.Node, _ error) {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		if err != nil {
			return nil, withHint(simplifySyntaxError(err), text)
		}
		out = append(out, document.Content...)
	}
}

// simplifySyntaxError keeps the line and the cause of an error, and drops the name of the YAML library's stage.
func simplifySyntaxError(err error) error {
	located, isLocated := errors.AsType[*yaml.LoadError](err)

	switch {
	case !isLocated:
		return err
	case located.Mark.Line == 0:
		return errors.New(located.Message)
	case located.ContextMark.Line > 0 && located.ContextMark.Line != located.Mark.Line:
		return fmt.Errorf("line %d: %s %s that begins on line %d", located.Mark.Line, located.Message, located.ContextMsg, located.ContextMark.Line)
	default:
		return fmt.Errorf("line %d: %s", located.Mark.Line, located.Message)
	}
}

// withHint adds the likely cause to a syntax error: a tab, or a wildcard that YAML takes for an alias.
func withHint(err error, text []byte) error {
	wildcard, number := regexp.MustCompile(`^(?:[^#"']|"[^"]*"|'[^']*')*?(?:[-:]\s|[\[,])\s*(\*(?:[.:][^\s,\]}]*)?)(?:[\s,\]}]|$)`), 0
	for line := range bytes.Lines(text) {
		number++
		if bytes.HasPrefix(bytes.TrimLeft(line, " "), []byte("\t")) {
			return fmt.Errorf("%w; line %d is indented with a tab, and YAML needs spaces", err, number)
		}
		if !strings.Contains(err.Error(), "expected alphabetic or numeric character") && !strings.Contains(err.Error(), "unknown anchor") {
			continue
		}
		if found := wildcard.FindSubmatch(line); found != nil {
			return fmt.Errorf("line %d: YAML takes an unquoted * for an alias; write %q in quotes", number, found[1])
		}
	}
	return err
}

// expansion counts the values and bytes of a YAML file with all its aliases expanded.
type expansion struct {
	values, bytes int
	open          map[*yaml.Node]bool // the anchored nodes that enclose the current node
}

func (e *expansion) walk(node *yaml.Node, depth int) error {
	e.values++
	e.bytes += len(node.Value)
	switch {
	case depth > maxDepth:
		return fmt.Errorf("line %d: is nested deeper than the limit of %d levels", node.Line, maxDepth)
	case e.values > maxValues || e.bytes > maxExpanded:
		return fmt.Errorf("expands beyond the limit of %d values or %d MiB", maxValues, maxExpanded>>20)
	case e.open[node.Alias]:
		return fmt.Errorf("line %d: anchor %.60q contains itself", node.Line, node.Value)
	case node.Alias != nil:
		return e.walk(node.Alias, depth)
	case node.Anchor != "":
		e.open[node] = true
		defer delete(e.open, node)
	}
	for _, below := range node.Content {
		if err := e.walk(below, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// ParseJSON converts JSON values to YAML nodes with line numbers. The YAML parser itself refuses some valid JSON: the escape
// \/, surrogate pairs, long keys and leading tabs.
func ParseJSON(text []byte) ([]*yaml.Node, error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	stack, line, offset := []*yaml.Node{{}}, 1, int64(0)
	for {
		token, err := decoder.Token()
		if errors.Is(err, io.EOF) {
			return stack[0].Content, nil
		}
		if err != nil {
			return nil, err
		}
		line += bytes.Count(text[offset:decoder.InputOffset()], []byte("\n"))
		offset = decoder.InputOffset()
		parent, node := stack[len(stack)-1], &yaml.Node{Kind: yaml.ScalarNode, Line: line}
		switch token {
		case json.Delim('}'), json.Delim(']'):
			stack = stack[:len(stack)-1]
			continue
		case json.Delim('{'):
			node.Kind, node.Tag, stack = yaml.MappingNode, "!!map", append(stack, node)
		case json.Delim('['):
			node.Kind, node.Tag, stack = yaml.SequenceNode, "!!seq", append(stack, node)
		default:
			setScalar(node, token)
		}
		parent.Content = append(parent.Content, node)
	}
}

// setScalar gives a node the value and the tag of a JSON string, number, Boolean or null.
func setScalar(node *yaml.Node, token json.Token) {
	node.Value = fmt.Sprint(token)

	switch token.(type) {
	case nil:
		node.Value, node.Tag = "null", "!!null"
	case string:
		node.Style, node.Tag = yaml.DoubleQuotedStyle, "!!str"
	case bool:
		node.Tag = "!!bool"
	default:
		node.Tag = "!!int"
		if _, err := strconv.ParseInt(node.Value, 10, 64); err != nil {
			node.Tag = "!!float"
		}
	}
}

// Resolved returns the node that an alias refers to, or the node itself.
func Resolved(node *yaml.Node) *yaml.Node {
	if node != nil && node.Alias != nil {
		return node.Alias
	}
	return node
}

// Items returns the elements of a list. A single value is a list of one.
func Items(node *yaml.Node) []*yaml.Node {
	switch node = Resolved(node); {
	case node == nil || node.Tag == "!!null":
		return nil
	case node.Kind == yaml.SequenceNode:
		return node.Content
	}
	return []*yaml.Node{node}
}

// Fields returns the values of a YAML mapping by key, including those merged in with "<<". It returns nil for any other
// kind of node.
func Fields(node *yaml.Node) map[string]*yaml.Node {
	if node = Resolved(node); node == nil || node.Kind != yaml.MappingNode {
		return nil
	}
	out := make(map[string]*yaml.Node)
	for i := 0; i+1 < len(node.Content); i += 2 {
		key, value := node.Content[i], Resolved(node.Content[i+1])
		if key.Tag != "!!merge" {
			out[key.Value] = value
			continue
		}
		for _, merged := range Items(value) {
			for name, value := range Fields(merged) {
				if out[name] == nil {
					out[name] = value
				}
			}
		}
	}
	return out
}
