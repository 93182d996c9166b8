// Package console has the command's standard streams, its status line, and the handling of signals.
package console

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/term"

	"github.com/docker/libnetwork/cmd/internal/command"
)

// Console is the command's standard streams. It is safe for concurrent use.
type Console struct {
	Stdin, Stdout, Stderr *os.File
	// Notef prints to the standard error, and table to the standard output. Both escape control characters.
	Notef func(format string, args ...any)
	Table func(heading []string, rows [][]string, whole bool)
	// Confirm asks a question, and reports whether the answer is yes.
	Confirm func(ctx context.Context, question string) bool

	// warned is the set of the warnings that WarnOnce has printed.
	warned sync.Map
	status statusLine
}

// New returns the console of a call.
func New(call command.ComposeCall) *Console {
	c := &Console{
		Stdin:   call.Stdin,
		Stdout:  call.Stdout,
		Stderr:  call.Stderr,
		Table:   call.Table,
		Confirm: call.Confirm,
	}
	c.Notef = func(format string, args ...any) {
		format, args = splitLines(format, args)
		c.status.eraseFor(func() { call.Notef(format, args...) })
	}

	if IsTerminal(call.Stderr) {
		c.status.terminal = call.Stderr
		c.status.width = func() int { return measureWidth(call.Stderr) }
	}

	return c
}

// splitLines rewrites the arguments of Notef, which would escape a line break in one of them. Such a line is indented instead, so
// that a host's text still cannot pass for a message of its own.
func splitLines(format string, args []any) (string, []any) {
	indented := slices.Clone(args)
	hasBreak := false
	for i, arg := range args {
		if err, isError := arg.(error); isError {
			arg = err.Error()
		}
		if text, isText := arg.(string); isText && strings.Contains(text, "\n") {
			indented[i] = strings.ReplaceAll(text, "\n", "\n  ")
			hasBreak = true
		}
	}
	if !hasBreak {
		return format, args
	}

	var lines []any
	for line := range strings.SplitSeq(fmt.Sprintf(format, indented...), "\n") {
		lines = append(lines, line)
	}

	return strings.Repeat("%s\n", len(lines)-1) + "%s", lines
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

// WarnOnce prints a warning, unless it has printed the same text before.
func (c *Console) WarnOnce(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if _, wasPrinted := c.warned.LoadOrStore(text, true); !wasPrinted {
		c.Notef("warning: %s\n", text)
	}
}

// IsTerminal reports whether a file, which may be nil, is a terminal.
func IsTerminal(file *os.File) bool {
	return file != nil && term.IsTerminal(int(file.Fd()))
}

// SaveTerminal returns a function that undoes any change to the terminal's settings.
func (c *Console) SaveTerminal() (restore func()) {
	if !IsTerminal(c.Stdin) {
		return func() {}
	}

	descriptor := int(c.Stdin.Fd())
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
