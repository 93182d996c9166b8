package placement

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// Plan is what a command will do. If Err returns an error, none of its actions may run.
type Plan struct {
	problems []error
	kind     cnm.Kind
	// Notes explain choices, Warnings name risks, and Questions need the user's consent.
	Notes, Warnings, Questions []string
	Actions                    []Action
	// Trial has the policies with their missing networks, for the daemon to check before anything changes. It is nil
	// without policies.
	Trial *httpapi.Apply
	// WayBack lists the commands that return the project to Docker's bridge, if the actions leave it.
	WayBack []string
}

// Err returns all reasons to change nothing, or nil.
func (p *Plan) Err() error {
	if len(p.problems) == 0 {
		return nil
	}
	if p.kind == "" {
		return cnm.E("", cnm.Forbidden, errors.Join(p.problems...))
	}
	return cnm.E("", p.kind, errors.Join(p.problems...))
}

// refuse records a reason why the plan must not run. Planning goes on, to find further reasons.
func (p *Plan) refuse(format string, args ...any) {
	err := fmt.Errorf(format, args...)

	isDuplicate := slices.ContainsFunc(p.problems, func(other error) bool { return other.Error() == err.Error() })
	if !isDuplicate {
		p.problems = append(p.problems, err)
	}
}

// refuseAs is refuse for a kind of error other than Forbidden.
func (p *Plan) refuseAs(kind cnm.Kind, format string, args ...any) {
	p.refuse(format, args...)
	p.kind = kind
}

func (p *Plan) warn(format string, args ...any) {
	addOnce(&p.Warnings, fmt.Sprintf(format, args...))
}
func (p *Plan) note(format string, args ...any) { addOnce(&p.Notes, fmt.Sprintf(format, args...)) }
func (p *Plan) ask(format string, args ...any) {
	addOnce(&p.Questions, fmt.Sprintf(format, args...))
}
func (p *Plan) addActions(actions ...Action) { p.Actions = append(p.Actions, actions...) }

// take returns the actions and messages so far, and starts an empty plan.
func (p *Plan) take() Plan {
	taken := *p
	*p = Plan{}

	return taken
}

// include appends the actions and messages of a part of the plan.
func (p *Plan) include(part Plan) {
	for _, problem := range part.problems {
		p.refuse("%w", problem)
	}
	p.kind = cmp.Or(part.kind, p.kind)

	for _, text := range part.Notes {
		addOnce(&p.Notes, text)
	}
	for _, text := range part.Warnings {
		addOnce(&p.Warnings, text)
	}
	for _, text := range part.Questions {
		addOnce(&p.Questions, text)
	}

	p.addActions(part.Actions...)
}
