package sshlogin

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// RememberedFile is the file in a daemon's data directory that has the logins by which "dnet cluster add" has reached
// the cluster's hosts. Each line has a host's ID and its login.
const RememberedFile = "logins"

// ReadRemembered returns the logins of a data directory's RememberedFile, by host ID. They only save typing, so it
// skips a line that it cannot parse, and takes an unreadable file for an empty one.
func ReadRemembered(dataDirectory string) map[string]string {
	text, _ := os.ReadFile(filepath.Join(dataDirectory, RememberedFile))
	text, _, _ = transform.Bytes(unicode.BOMOverride(transform.Nop), text)

	logins := make(map[string]string)
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) != 2 {
			continue
		}
		if login, err := Parse(words[1]); err == nil {
			logins[words[0]] = login.String()
		}
	}
	return logins
}

// FormatRemembered returns the content of a RememberedFile. It leaves out an entry that could add a line of its own.
func FormatRemembered(logins map[string]string) string {
	var text string
	for _, id := range slices.Sorted(maps.Keys(logins)) {
		if login, err := Parse(logins[id]); err == nil && word.MatchString(id) {
			text += fmt.Sprintf("%s %s\n", id, login)
		}
	}
	return text
}
