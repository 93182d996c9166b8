package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/binaries"
)

var (
	commandInHelp = regexp.MustCompile(`(?m)^  ([a-z]+)  +[A-Z]`)
	flagInHelp    = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[\w-]+)`)
	// reason matches the refusal of a flag that says why, and does not merely guess at a typing error.
	reason = regexp.MustCompile(`unknown flag: \S+; containers always run in the background`)
)

// TestHelpOfCompose checks that each command and flag in Compose's help is accepted, or refused with a reason, and that
// the reference page has each command. The long form also runs it with the oldest and the newest Compose.
func TestHelpOfCompose(t *testing.T) {
	directory := os.Getenv("LIBNETWORK_COMPOSE")
	if directory == "" {
		t.Skip("needs LIBNETWORK_COMPOSE=$(scripts/install-runtime compose), which make test sets")
	}
	dnet := filepath.Join(binaries.Dir(t, programNames()...), "dnet")
	composeHelp := func(words ...string) string {
		out, err := exec.Command(filepath.Join(directory, "docker-compose"), append(words, "--help")...).Output()
		check(t, err)
		return string(out)
	}
	// With --help, dnet parses the command line, and does nothing.
	dnetHelp := func(words ...string) (string, error) {
		out, err := exec.Command(dnet, slices.Concat([]string{"compose"}, words, []string{"--help"})...).CombinedOutput()
		return string(out), err
	}

	var flags int
	checkFlags := func(words ...string) {
		for _, match := range flagInHelp.FindAllStringSubmatch(composeHelp(words...), -1) {
			for flag := range strings.FieldsSeq(match[1] + " " + match[2]) {
				flags++
				if out, err := dnetHelp(append(words, flag+"=1")...); err != nil && !reason.MatchString(out) {
					t.Errorf("%s %s: %s", words, flag, out)
				}
			}
		}
	}

	checkFlags()
	page := referencePage(t, "compose-commands.md")
	commands := commandInHelp.FindAllStringSubmatch(composeHelp(), -1)
	for _, match := range commands {
		name := match[1]
		if out, _ := dnetHelp(name); !strings.Contains(out, "Usage:\n  dnet compose "+name) {
			t.Errorf("%s is not a command of dnet compose", name)
			continue
		}
		if !regexp.MustCompile("(?m)^\\|[^|]*`" + name + "`").MatchString(page) {
			t.Errorf("the reference's table lacks %s", name)
		}
		checkFlags(name)
	}
	if len(commands) < 30 || flags < 200 {
		t.Errorf("found only %d commands and %d flags in the help", len(commands), flags)
	}
}
