package faults

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

var (
	// readingCommand matches an advised command that changes nothing. A fault's field "command" selects those that do.
	readingCommand = regexp.MustCompile(`(?m)(?:^ +|: )(dnet (?:why|ps|port|[a-z]+ ls|[a-z]+ inspect)\b[^;,"\n]*)`)
	placeholder    = regexp.MustCompile(`\b[A-Z]{4,}\b`)
)

// runAdvice runs the reading commands in a piece of advice, other than those that the user must complete. They may be meant for
// another host, or need the quorum that the fault has cost, so only a usage error counts.
func (h *host) runAdvice(advice string) (err error) {
	const usageError = "2"
	for _, match := range readingCommand.FindAllStringSubmatch(advice, -1) {
		if placeholder.MatchString(match[1]) {
			continue
		}

		out, failed := h.Try(fmt.Sprintf(`timeout 60 %s 2>&1 && echo "status 0" || echo "status $?"`, match[1]))
		if failed != nil || strings.HasSuffix(strings.TrimSpace(out), "status "+usageError) {
			err = errors.Join(err, failed, fmt.Errorf("the advice %q fails on host%d:\n%s", match[1], h.Number, out))
		}
	}
	return err
}
