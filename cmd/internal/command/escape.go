package command

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// rendered is text that must not be escaped, because its control characters are this program's own colours and line
// breaks.
type rendered string

// isControl reports whether a character moves the cursor, starts an escape sequence or reorders text.
func isControl(r rune) bool {
	return unicode.IsControl(r) || (r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp))
}

// escape makes control characters visible, so that a name or label cannot forge output.
func escape(text string) string { return escapeExcept(text, "") }

func escapeExcept(text, allowed string) string {
	if !strings.ContainsFunc(text, isControl) {
		return text
	}
	var out strings.Builder
	for _, r := range text {
		if isControl(r) && !strings.ContainsRune(allowed, r) {
			out.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		} else {
			out.WriteRune(r)
		}
	}
	return out.String()
}

func escapeArguments(args []any) []any {
	args = slices.Clone(args)
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			args[i] = escape(arg)
		case error:
			args[i] = escape(arg.Error())
		}
	}
	return args
}

// escapeJSON escapes the control characters that encoding/json leaves unescaped, except for newlines.
func escapeJSON(text []byte) []byte {
	var out bytes.Buffer
	for _, r := range string(text) {
		if r != '\n' && isControl(r) {
			fmt.Fprintf(&out, `\u%04x`, r)
		} else {
			out.WriteRune(r)
		}
	}
	return out.Bytes()
}

// escaping escapes the output of a template, except for tabs and line breaks.
type escaping struct{ to io.Writer }

// Write implements io.Writer.
func (e escaping) Write(text []byte) (int, error) {
	_, err := io.WriteString(e.to, escapeExcept(string(text), "\t\n"))
	return len(text), err
}
