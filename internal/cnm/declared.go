package cnm

import (
	"strings"
	"unicode"
)

// Addition records the labels and published ports that a declaration (as in "dnet apply") added to a sandbox, so that a
// later apply removes only those.
type Addition struct {
	Owner  string            `json:"owner"`
	Source string            `json:"source,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
	Ports  []PortBinding     `json:"ports,omitempty"`
}

// maxName is the maximum length of a DNS name, in bytes.
const maxName = 253

// CheckNewName validates a name or alias that a command or declaration is about to create. Do not use it when looking up
// an existing object, whose name may come from the legacy API or an earlier release, which have looser rules.
func CheckNewName(what, name string) error {
	switch {
	case strings.TrimSpace(name) == "":
		return invalid("%s %q: must not be empty", what, name)
	case len(name) > maxName:
		return invalid("%s %q: is longer than %d bytes", what, name[:12]+"...", maxName)
	case strings.ContainsFunc(name, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }):
		return invalid("%s %q: must not have spaces or characters that cannot be printed", what, name)
	case strings.HasPrefix(name, "-"):
		return invalid("%s %q: must not begin with a dash", what, name)
	}
	return nil
}
