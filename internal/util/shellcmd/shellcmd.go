// Package shellcmd builds the commands that dnet prints for an operator to paste into a shell.
// Names come from containers and other hosts, so each is quoted as one word, cannot be taken
// for a flag, and sends no control character to the terminal.
//
//	shellcmd.Line("dnet cluster rm", host)
//	shellcmd.New("dnet policy create", name).Flag("--to", selector).String()
package shellcmd

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// literal is text that is printed without quotes. Because the type is unexported, other packages can pass only string
// constants, never untrusted input.
type literal string

// Command is a command line. Its methods return a changed copy.
type Command struct {
	start                    literal
	operands, flags, program []string
}

// New returns a command that consists of a fixed beginning, such as "dnet network rm", followed by the operands.
func New(start literal, operands ...string) Command {
	return Command{start: start, operands: operands}
}

// Line returns a command line that consists of a fixed beginning, such as "dnet network rm", and the quoted operands.
// Use [New] if the command also needs flags with variable values.
func Line(start literal, operands ...string) string { return New(start, operands...).String() }

// Flag adds the flag once for each value that is not empty.
func (c Command) Flag(name literal, values ...string) Command {
	for _, value := range values {
		if value != "" {
			c.flags = append(slices.Clip(c.flags), string(name), value)
		}
	}
	return c
}

// Switch adds a flag that takes no value.
func (c Command) Switch(name literal) Command {
	c.flags = append(slices.Clip(c.flags), string(name))
	return c
}

// Program appends "--" and another program's command line, as "dnet exec" expects.
func (c Command) Program(words ...string) Command {
	c.program = append([]string{"--"}, words...)
	return c
}

// String returns the command line. Flags follow the operands, unless an operand starts with a
// dash: then the flags come first, and "--" ends them.
func (c Command) String() string {
	words := slices.Concat(c.operands, c.flags, c.program)
	if slices.ContainsFunc(c.operands, func(operand string) bool { return len(operand) > 1 && operand[0] == '-' }) {
		words = slices.Concat(c.flags, []string{"--"}, c.operands, c.program)
	}
	var line strings.Builder
	line.WriteString(string(c.start))
	for _, word := range words {
		line.WriteString(" " + Word(word))
	}
	return line.String()
}

// Word quotes text, if necessary, so that a shell reads it as one word. Use it to build command lines for programs
// other than dnet, whose syntax the Command type cannot express.
func Word(text string) string {
	switch {
	case !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }):
		return escaped(text)
	case text == "" || text[0] == '=' || strings.ContainsFunc(text, special): // a leading "=" needs quotes, because zsh expands =NAME
		// Put backslashes outside the single quotes, because the fish shell treats a backslash inside them as an
		// escape.
		return "'" + strings.NewReplacer("'", `'\''`, `\`, `'\\'`).Replace(text) + "'"
	}
	return text
}

// special reports whether a shell may give the character a meaning.
func special(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_.,:/@+=", r)
}

// escaped quotes text in the shell's $'...' form, with octal escapes. Single quotes in the text are also escaped in
// octal. A shell that does not support $'...' then still reads the result as one harmless word.
func escaped(text string) string {
	var out strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		if unicode.IsPrint(r) && r != utf8.RuneError && r != '\'' && r != '\\' {
			out.WriteRune(r)
		} else {
			for _, b := range []byte(text[:size]) {
				fmt.Fprintf(&out, `\%03o`, b)
			}
		}
		text = text[size:]
	}
	return "$'" + out.String() + "'"
}

// Steps joins the lines of an instruction that has several steps. Each line is either prose, which should name the host to
// act on, or a single command, which the caller indents by two spaces.
func Steps(lines ...string) string { return strings.Join(lines, "\n") }
