package diagtest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/test/fixture"
)

// Examine returns what Doctor finds, by check.
func (h *Host) Examine(t testing.TB) map[string][]httpapi.Finding {
	t.Helper()
	found := make(map[string][]httpapi.Finding)
	for _, f := range fixture.Must[[]httpapi.Finding](t)(doctor.Doctor(t.Context(), h.Options())) {
		found[f.Check] = append(found[f.Check], f)
	}
	return found
}

// HasFinding reports whether a finding has the level, and the words in its message.
func HasFinding(findings []httpapi.Finding, level, words string) bool {
	return slices.ContainsFunc(findings, func(f httpapi.Finding) bool { return f.Level == level && strings.Contains(f.Message, words) })
}

// FormatSteps returns the steps of an explanation, one on each line.
func FormatSteps(e httpapi.Explanation) string {
	var out strings.Builder
	for _, s := range e.Steps {
		fmt.Fprintf(&out, "\t%s: %s [%s] %s\n", s.Where, s.What, s.Rule, s.Verdict)
	}
	return out.String()
}
