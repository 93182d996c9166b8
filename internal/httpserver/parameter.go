package httpserver

import "reflect"

// parameter is a query parameter of a route. Its type and description are for the OpenAPI document; the handler parses
// the value.
type parameter struct {
	name, description string
	// of is the Go type of the value. A slice means that the parameter may be repeated.
	of reflect.Type
}

func param[T any](name, description string) parameter {
	return parameter{name: name, description: description, of: reflect.TypeFor[T]()}
}

func parameterNames(all []parameter) (out []string) {
	for _, p := range all {
		out = append(out, p.name)
	}
	return out
}

// The parameters below mean the same on every route that has them.

func byName() parameter { return param[string]("name", "Only those with exactly this name.") }

func byPartialID() parameter {
	return param[string]("partial-id", "Only those whose ID starts with this.")
}

func byLabel() parameter {
	return param[[]string]("label", "Only those that have all these labels, each given as KEY or KEY=VALUE.")
}

func byNetwork() parameter {
	return param[string]("network", "Only those of the network with this name or ID.")
}

func byContainer() parameter {
	return param[string]("container", "Only those of the container with this name or ID.")
}

func dryRunOnly() parameter {
	return param[bool]("dry-run", "Report what would change, and change nothing.")
}
