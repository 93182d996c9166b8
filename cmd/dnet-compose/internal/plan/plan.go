// Package plan defines the request that goes into a plan, and the refusals, questions and actions that come out.
package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/readiness"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// Plan is what a command will do. If Err returns an error, none of its actions may run.
type Plan struct {
	problems []problem
	kind     cnm.Kind
	// Notes explain choices, Warnings name risks, and Questions need the user's consent.
	Notes, Warnings, Questions []string
	Actions                    []Action
	// MountQuestions must be answered before a plan can be made. The plan is refused until then.
	MountQuestions []MountQuestion
	// Overrides holds each host's override file, with which the actions run Compose.
	Overrides *override.Set
	// Readiness says when the containers that the actions start are ready.
	Readiness *readiness.Rules
	// Successions says, by service, what replaces the containers that the actions stop. It is nil if connections cannot be held.
	Successions map[string]survey.Succession

	// PolicyCheck holds the policies, and those of their networks that do not exist yet, for the daemon to check before anything
	// changes. It is nil without policies.
	PolicyCheck *httpapi.Apply
	// ReturnToBridge lists the commands that return the project to Docker's bridge, if the actions leave it.
	ReturnToBridge []string
}

// Err returns all reasons to change nothing, or nil.
func (p *Plan) Err() error {
	if len(p.problems) == 0 {
		return nil
	}

	return cnm.E("", cmp.Or(p.kind, cnm.Forbidden), errors.Join(lists.Map(p.problems, problem.render)...))
}

// Refuse records a reason why the plan must not run. Planning goes on, to find further reasons. Refusals that differ only in
// their arguments of the type Merged become one.
func (p *Plan) Refuse(format string, args ...any) { p.addProblem(newProblem(format, args)) }

func (p *Plan) addProblem(added problem) {
	if i := slices.IndexFunc(p.problems, func(other problem) bool { return other.cause == added.cause }); i >= 0 {
		p.problems[i] = p.problems[i].mergeWith(added)
	} else {
		p.problems = append(p.problems, added)
	}
}

// RefuseAs is Refuse for a kind of error other than Forbidden.
func (p *Plan) RefuseAs(kind cnm.Kind, format string, args ...any) {
	p.Refuse(format, args...)
	p.kind = kind
}

// Warn adds a warning, unless it is a duplicate.
func (p *Plan) Warn(format string, args ...any) {
	lists.AddOnce(&p.Warnings, fmt.Sprintf(format, args...))
}

// Note adds a note, unless it is a duplicate.
func (p *Plan) Note(format string, args ...any) {
	lists.AddOnce(&p.Notes, fmt.Sprintf(format, args...))
}

// Ask adds a question, unless it is a duplicate.
func (p *Plan) Ask(format string, args ...any) {
	lists.AddOnce(&p.Questions, fmt.Sprintf(format, args...))
}

// Add appends actions.
func (p *Plan) Add(actions ...Action) { p.Actions = append(p.Actions, actions...) }

// Take returns the actions and messages so far, and starts an empty plan.
func (p *Plan) Take() Plan {
	taken := *p
	*p = Plan{}

	return taken
}

// Include appends the actions and messages of a part of the plan.
func (p *Plan) Include(part Plan) {
	for _, problem := range part.problems {
		p.addProblem(problem)
	}
	p.kind = cmp.Or(part.kind, p.kind)

	lists.AddOnce(&p.Notes, part.Notes...)
	lists.AddOnce(&p.Warnings, part.Warnings...)
	lists.AddOnce(&p.Questions, part.Questions...)

	p.MountQuestions = append(p.MountQuestions, part.MountQuestions...)
	p.Add(part.Actions...)
	p.PolicyCheck = cmp.Or(part.PolicyCheck, p.PolicyCheck)
}

// WarnOrRefuse reports a fault. It only warns if the fault is already deployed, and refuses otherwise.
func (p *Plan) WarnOrRefuse(isAlreadyDeployed bool, format string, args ...any) {
	if isAlreadyDeployed {
		p.Warn(format, args...)
	} else {
		p.Refuse(format, args...)
	}
}
