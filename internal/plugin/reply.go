package plugin

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// maxReply is the maximum reply size in bytes, far more than any method needs.
const maxReply = 1 << 20

// maxText limits how many bytes of a plugin's message go into an error.
const maxText = 512

// NotImplemented is the error for a method that the plugin does not have, which it answers with 404. Its kind is
// Unsupported.
const NotImplemented = sentinel("the plugin has no such method")

type sentinel string

// Error returns the error's text.
func (s sentinel) Error() string { return string(s) }

// Error is an error that the plugin reported. According to the plugin, nothing was changed.
type Error struct {
	// Text is the plugin's message, truncated if it is long.
	Text string
	// Status is the status of the HTTP response: often 200 or 500.
	Status int
}

// Error returns the plugin's message in quotes, or the HTTP status if there is no message.
func (e *Error) Error() string {
	if e.Text == "" {
		return fmt.Sprintf("the plugin answers with status %d", e.Status)
	}
	return fmt.Sprintf("the plugin says %q", e.Text)
}

// kind maps the HTTP status of the plugin's reply to an error kind. Statuses without a specific meaning, such as 200
// and 500, map to Internal.
func (e *Error) kind() cnm.Kind {
	switch e.Status {
	case http.StatusBadRequest:
		return cnm.Invalid
	case http.StatusForbidden:
		return cnm.Forbidden
	case http.StatusConflict:
		return cnm.Exists
	case http.StatusServiceUnavailable:
		return cnm.Unavailable
	case http.StatusNotImplemented:
		return cnm.Unsupported
	}
	return cnm.Internal
}

// broken wraps the error for a connection that broke after the request was sent.
type broken struct{ error }

func (b broken) Unwrap() error { return b.error }

// Error wrappers that MayHaveHappened looks for. The type uncertain marks the error for a request that was sent but got
// no valid reply. The type certain marks an error whose outcome is known.
type (
	uncertain struct{ error }
	certain   struct{ error }
)

func (u uncertain) Unwrap() error { return u.error }

func (s certain) Unwrap() error { return s.error }

// MayHaveHappened reports whether a call that failed with err may still have taken effect: the request was sent, got no
// valid reply, and has not been undone since.
func MayHaveHappened(err error) bool {
	var open uncertain
	return errors.As(err, &open) && !errors.As(err, new(unsent)) && !errors.As(err, new(certain))
}

// IfUnreachable returns err if it says that a request could not be sent, so that a further call would wait in vain too.
// Otherwise it returns nil.
func IfUnreachable(err error) error {
	if errors.Is(err, cnm.Unavailable) && !MayHaveHappened(err) {
		return err
	}

	return nil
}

// Uncertain wraps err so that [MayHaveHappened] reports true for it. Callers use it when a plugin's reply was invalid,
// because they cannot tell whether the call took effect. It returns nil if err is nil.
func Uncertain(err error) error {
	if err == nil {
		return nil
	}
	return uncertain{err}
}

// Certain wraps err so that [MayHaveHappened] reports false for it. Callers use it once they have undone the failed
// call. It returns nil if err is nil.
func Certain(err error) error {
	if err == nil {
		return nil
	}
	return certain{err}
}

// protocolError returns the error for a reply that violates the protocol.
func protocolError(format string, values ...any) error {
	return Uncertain(cnm.E("", cnm.Internal, fmt.Errorf("the plugin violates the protocol: "+format, values...)))
}

// failed is a plugin's error reply. Network drivers use Err, and IPAM drivers Error.
type failed struct{ Err, Error string }

func (f failed) text() string {
	if f.Err != "" {
		return f.Err
	}
	return f.Error
}

// decode decodes a plugin's response into reply, or returns the error that it reports.
func decode(status int, answer []byte, reply any) error {
	answer = bytes.TrimSpace(answer)
	if status == http.StatusNotFound {
		return cnm.E("", cnm.Unsupported, NotImplemented)
	}
	if status != http.StatusOK && status != http.StatusNoContent {
		var f failed
		if err := json.Unmarshal(answer, &f); err != nil || f.text() == "" {
			f.Err = string(answer) // not a JSON error: it may come from an HTTP proxy in front of the plugin
		}
		return answeredError(status, f.text())
	}
	if len(answer) == 0 || string(answer) == "null" {
		return nil
	}
	if answer[0] != '{' {
		return protocolError("the answer is not a JSON object: %.40q", answer)
	}
	var f failed
	if err := json.Unmarshal(answer, &f); err != nil {
		return protocolError("the answer cannot be read: %w", err)
	}
	if f.text() != "" {
		return answeredError(status, f.text())
	}
	if reply == nil {
		return nil
	}
	if err := json.Unmarshal(answer, reply); err != nil {
		return protocolError("the answer cannot be read: %w", err)
	}
	return nil
}

func answeredError(status int, text string) error {
	text = strings.ToValidUTF8(text, "?")
	if len(text) > maxText {
		text = strings.ToValidUTF8(text[:maxText], "") + "..."
	}
	e := &Error{Text: text, Status: status}
	return cnm.E("", e.kind(), e)
}
