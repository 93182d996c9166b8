package command

import (
	"fmt"
	"reflect"
	"strings"
	"text/template"
	"text/template/parse"
)

// fieldNames returns the field names that a template can use on a type.
func fieldNames(t reflect.Type) []string {
	if t.Kind() == reflect.Interface { // the concrete type varies, but every such type has an ID field
		return []string{"ID"}
	}
	var names []string
	for _, f := range reflect.VisibleFields(t) {
		if f.IsExported() && !f.Anonymous {
			names = append(names, f.Name)
		}
	}
	return names
}

// checkFields returns an error if the template uses a field that the given data type lacks. It does not check
// expressions whose type is unknown, such as variables.
func checkFields(t *template.Template, of reflect.Type) error {
	c := fieldChecker{root: of}
	c.list(t.Root, of)
	return c.err
}

// fieldChecker walks a template and checks that each field it uses exists. In its methods, a nil reflect.Type stands
// for a value of unknown type.
type fieldChecker struct {
	root reflect.Type
	err  error
}

func (c *fieldChecker) list(list *parse.ListNode, dot reflect.Type) {
	if list == nil {
		return
	}
	for _, node := range list.Nodes {
		switch n := node.(type) {
		case *parse.ActionNode:
			c.pipe(n.Pipe, dot)
		case *parse.IfNode:
			c.pipe(n.Pipe, dot)
			c.list(n.List, dot)
			c.list(n.ElseList, dot)
		case *parse.WithNode:
			c.list(n.List, c.pipe(n.Pipe, dot))
			c.list(n.ElseList, dot)
		case *parse.RangeNode:
			c.list(n.List, elementOf(c.pipe(n.Pipe, dot)))
			c.list(n.ElseList, dot)
		}
	}
}

// pipe checks the fields in a template pipeline. If the pipeline is just a field or ".", it returns the type of that
// value. Otherwise it returns nil, which means that the type is unknown.
func (c *fieldChecker) pipe(pipe *parse.PipeNode, dot reflect.Type) reflect.Type {
	var value reflect.Type
	for _, command := range pipe.Cmds {
		for i, argument := range command.Args {
			value = c.argument(&command.Args[i], argument, dot)
		}
		if len(command.Args) > 1 {
			value = nil // a function's result has an unknown type
		}
	}
	if len(pipe.Cmds) > 1 {
		return nil
	}
	return value
}

// argument checks the fields in one argument of a template command, and returns the argument's type. The "place"
// parameter points to the argument's position in the parse tree. If the argument uses a Docker field name, *place is
// overwritten with a call to the function that computes the field.
func (c *fieldChecker) argument(place *parse.Node, node parse.Node, dot reflect.Type) reflect.Type {
	own := func(receiver string, of reflect.Type, names []string) reflect.Type {
		if !hasField(of, names[0]) {
			if node, rest, value := otherwise(of, receiver, names); node != nil {
				*place = node
				return c.fields(value, rest)
			}
		}
		return c.fields(of, names)
	}
	switch n := node.(type) {
	case *parse.DotNode:
		return dot
	case *parse.FieldNode:
		return own(".", dot, n.Ident)
	case *parse.VariableNode:
		if n.Ident[0] == "$" && len(n.Ident) > 1 {
			return own("$", c.root, n.Ident[1:])
		}
		if n.Ident[0] == "$" {
			return c.root
		}
	case *parse.PipeNode:
		return c.pipe(n, dot)
	case *parse.ChainNode:
		return c.fields(c.argument(&n.Node, n.Node, dot), n.Field)
	}
	return nil
}

func hasField(t reflect.Type, name string) bool {
	for t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t == nil || t.Kind() != reflect.Struct {
		return false
	}
	_, found := t.FieldByName(name)
	return found
}

// fields returns the type of a field selector such as .A.B, applied to a value of type t. It returns nil if the type is
// unknown, and also records an error in c.err if a field does not exist.
func (c *fieldChecker) fields(t reflect.Type, names []string) reflect.Type {
	for _, name := range names {
		if t == nil {
			return nil
		}
		if method, ok := t.MethodByName(name); ok {
			t = method.Type.Out(0)
			continue
		}
		for t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		switch t.Kind() {
		case reflect.Struct:
			field, ok := t.FieldByName(name)
			if !ok || !field.IsExported() {
				if c.err == nil {
					c.err = fmt.Errorf("unknown field .%s; available: .%s", name, strings.Join(fieldNames(t), " ."))
				}
				return nil
			}
			t = field.Type
		case reflect.Map:
			t = t.Elem()
		case reflect.Interface:
			return nil
		default:
			if c.err == nil {
				c.err = fmt.Errorf("unknown field .%s in a value of type %s", name, t)
			}
			return nil
		}
	}
	return t
}

// elementOf returns the type of the items that a template's {{range}} action yields for a value of type t. It returns
// nil if the item type is unknown.
func elementOf(t reflect.Type) reflect.Type {
	if t == nil {
		return nil
	}
	switch t.Kind() {
	case reflect.Slice, reflect.Array, reflect.Map, reflect.Chan:
		return t.Elem()
	case reflect.Pointer:
		return elementOf(t.Elem())
	}
	return nil
}
