package configfile

import (
	"fmt"
	"strings"
	"testing"
)

func TestDepthIsLimited(t *testing.T) {
	many := func(text string) string { return strings.Repeat(text, 2*maxDepth) }

	for name, c := range map[string]struct {
		text      string
		isTooDeep bool
	}{
		"inline tables":  {"a = " + many("{a = ") + "1" + many("}"), true},
		"a dotted table": {"[" + many("a.") + "a]", true},
		"a dotted key":   {many(`"a".`) + "a = 1", true},
		"arrays":         {"a = " + many("[\n"), true},
		"strings":        {"[daemon]\nlabels = [" + many(`"a.b=\"{", 'c.[', `) + `"""` + many(".") + `"""]`, false},
		"a comment":      {"# " + many("[."), false},
	} {
		if _, err := parse(c.text); strings.Contains(fmt.Sprint(err), "nested deeper") != c.isTooDeep {
			t.Errorf("%s: %.200v", name, err)
		}
	}
}
