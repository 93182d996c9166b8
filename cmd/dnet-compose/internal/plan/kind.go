package plan

import "slices"

// Kind says what a command does to the versions of its services. The survey, the plan, the rollout and the record all
// depend on it, so it is decided once, from the verb.
type Kind int

// The kinds of commands.
const (
	// Deploy gives services the definitions in the project's files, as up, create and scale do.
	Deploy Kind = iota
	// Restore gives services their rollback targets, at the user's request or after a failed deployment.
	Restore
	// DeliverFiles keeps the services' definitions, but may bring other mounted files, as start, restart and run do.
	DeliverFiles
	// Operate changes no version, as ps, stop and build do.
	Operate
)

// KindOf returns the kind of a verb. The verbs create and scale must have been rewritten as up.
func KindOf(verb string) Kind {
	switch verb {
	case "up":
		return Deploy
	case "rollback":
		return Restore
	case "start", "restart", "run":
		return DeliverFiles
	default:
		return Operate
	}
}

// ReplacesDefinitions reports whether the command may recreate containers with other definitions.
func (k Kind) ReplacesDefinitions() bool { return k == Deploy || k == Restore }

// NeedsFiles reports whether a verb creates containers or images from the project's files, for which an outline cannot
// stand in.
func NeedsFiles(verb string) bool {
	return slices.Contains([]string{"build", "config", "create", "pull", "run", "scale", "up"}, verb)
}
