package console

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/internal/command"
)

func TestNoteIndentsTheLinesOfAnArgument(t *testing.T) {
	var printed string
	c := New(command.ComposeCall{Notef: func(format string, args ...any) {
		for i, arg := range args { // as the command line escapes them
			args[i] = strings.ReplaceAll(fmt.Sprint(arg), "\n", `\n`)
		}
		printed += fmt.Sprintf(format, args...)
	}})

	c.Notef("warning: %s: %v\n", "100%\nadvice", errors.New("one\ntwo"))
	c.Notef("%s\n", "plain")

	if want := "warning: 100%\n  advice: one\n  two\nplain\n"; printed != want {
		t.Errorf("got %q, want %q", printed, want)
	}
}
