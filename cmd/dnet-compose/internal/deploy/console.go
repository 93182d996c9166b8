package deploy

import (
	"context"
	"fmt"
	"os"
	"sync"

	"golang.org/x/term"

	"github.com/docker/libnetwork/cmd/internal/command"
)

// console is the command's standard streams. It is safe for concurrent use.
type console struct {
	stdin, stdout, stderr *os.File
	// notef prints to the standard error, and table to the standard output. Both escape control characters.
	notef func(format string, args ...any)
	table func(heading []string, rows [][]string, whole bool)
	// confirm asks a question, and reports whether the answer is yes.
	confirm func(ctx context.Context, question string) bool

	// warned is the set of the warnings that warnOnce has printed.
	warned sync.Map
	status statusLine
}

func newConsole(call command.ComposeCall) *console {
	c := &console{
		stdin:   call.Stdin,
		stdout:  call.Stdout,
		stderr:  call.Stderr,
		table:   call.Table,
		confirm: call.Confirm,
	}
	c.notef = func(format string, args ...any) {
		c.status.eraseFor(func() { call.Notef(format, args...) })
	}

	if isTerminal(call.Stderr) {
		c.status.terminal = call.Stderr
		c.status.width = func() int { return measureWidth(call.Stderr) }
	}

	return c
}

// measureWidth returns a terminal's number of columns.
func measureWidth(terminal *os.File) int {
	const usualWidth = 80

	width, _, err := term.GetSize(int(terminal.Fd()))
	if err != nil || width == 0 {
		return usualWidth
	}

	return width
}

func (c *console) warnOnce(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if _, wasPrinted := c.warned.LoadOrStore(text, true); !wasPrinted {
		c.notef("warning: %s\n", text)
	}
}

func isTerminal(file *os.File) bool {
	return file != nil && term.IsTerminal(int(file.Fd()))
}

// saveTerminal returns a function that undoes any change to the terminal's settings.
func (c *console) saveTerminal() (restore func()) {
	if !isTerminal(c.stdin) {
		return func() {}
	}

	descriptor := int(c.stdin.Fd())
	before, _ := term.GetState(descriptor)

	return func() {
		now, _ := term.GetState(descriptor)
		if before == nil || now == nil {
			return
		}

		// Writing the settings suspends a background job, so do it only if they have changed.
		if *now != *before {
			_ = term.Restore(descriptor, before)
		}
	}
}
