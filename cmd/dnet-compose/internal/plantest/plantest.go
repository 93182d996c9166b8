// Package plantest describes plans for the tests of the planners.
package plantest

import (
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
)

// Describe returns the refusals of a plan, or else its questions, warnings and actions.
func Describe(planned plan.Plan) string {
	if err := planned.Err(); err != nil {
		return "refused: " + err.Error()
	}

	lines := slices.Concat(planned.Questions, planned.Warnings)
	for _, action := range planned.Actions {
		host, phrases := action.Describe()
		for _, phrase := range phrases {
			phrase, _, _ = strings.Cut(phrase, ": ") // without the reason
			lines = append(lines, strings.TrimSpace(host+" "+phrase))
		}
	}

	return strings.Join(lines, "; ")
}
