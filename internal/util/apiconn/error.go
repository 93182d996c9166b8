package apiconn

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"syscall"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// failure is an error in reaching the daemon.
type failure struct {
	report *httpapi.Error
	cause  error
}

// Failure returns an error that has report's message, and wraps both report and cause.
func Failure(report *httpapi.Error, cause error) error { return &failure{report, cause} }

// Error returns the message of the report.
func (f *failure) Error() string { return f.report.Message }

// Unwrap returns the report and the cause.
func (f *failure) Unwrap() []error { return []error{f.report, f.cause} }

// Answer is a daemon's HTTP response.
type Answer struct {
	// Status is the status line, such as "404 Not Found", and Code its number.
	Status string
	Code   int
	// Type is the response's Content-Type, and Text is its body. Err is the error from reading the body, if any.
	Type string
	Text []byte
	Err  error
}

// Error decodes the body of an error response. The body is normally JSON. Older servers send plain text, and the
// error's kind is then derived from the HTTP status code.
func (a Answer) Error() *httpapi.Error {
	out := &httpapi.Error{Kind: httpapi.KindOfStatus(a.Code)}
	kind, _, _ := strings.Cut(a.Type, ";")
	if strings.TrimSpace(kind) == "application/json" {
		var sent httpapi.Error
		if json.Unmarshal(a.Text, &sent) == nil && sent.Message != "" {
			if sent.Kind == "" {
				sent.Kind = out.Kind
			}
			return &sent
		}
	}
	if out.Message = strings.TrimSpace(string(a.Text)); out.Message == "" {
		out.Message = fmt.Sprintf("the daemon returned %s with an empty body", a.Status)
		if a.Err != nil {
			out.Message = fmt.Sprintf("the daemon returned %s, and the body cannot be read: %v", a.Status, a.Err)
		}
	}
	return out
}

// Unreachable returns the error for a request that got no response, with advice.
func (p Place) Unreachable(ctx context.Context, err error) error {
	if gone := ctx.Err(); gone != nil {
		message := fmt.Sprintf("the daemon at %s did not answer in time", p.Address)
		if errors.Is(gone, context.Canceled) {
			message = fmt.Sprintf("the request to the daemon at %s was canceled", p.Address)
		}
		return &failure{&httpapi.Error{Kind: cnm.Timeout, Message: message}, gone}
	}
	cause := err
	var outer *url.Error
	if errors.As(err, &outer) {
		cause = outer.Err
	}
	out := &httpapi.Error{Kind: cnm.Unavailable, Message: fmt.Sprintf("cannot reach the daemon at %s: %s", p.Address, reason(cause))}
	switch {
	case p.Network == Tunneled && strings.Contains(cause.Error(), "permission denied"): // only the text has arrived
		out.Detail = `log in as root, as a user with passwordless sudo, or as a member of the daemon's "socketgroup"`
	case errors.Is(err, syscall.EACCES), errors.Is(err, syscall.EPERM):
		out.Detail = p.permission()
	case strings.Contains(cause.Error(), "HTTP response to HTTPS client"):
		out.Detail = "the daemon does not use TLS on this address; omit the TLS options"
	case strings.Contains(cause.Error(), "certificate") || strings.Contains(cause.Error(), "tls:"):
		out.Detail = "check that --tlscacert, --tlscert and --tlskey match"
	default:
		out.Detail = "is it running? start it with: systemctl start dnet.socket dnet.service, or without these units: dnet daemon"
	}
	return &failure{out, err}
}

// reason returns the text of a connection error. For a system call error it returns only the errno text, because the
// caller's message already includes the address.
func reason(cause error) string {
	var number syscall.Errno
	if errors.As(cause, &number) {
		return number.Error()
	}
	return cause.Error()
}

// permission returns advice on how to get access to the daemon's socket.
func (p Place) permission() string {
	group := socketGroup(p.Target)
	if group == "" {
		return `run it as root: sudo dnet ...; or admit a group with "socketgroup" in /etc/default/libnetwork.toml, and restart the daemon`
	}
	return fmt.Sprintf("run it as root, or as a member of the group %s: sudo usermod --append --groups %s $USER, then log in again", group, shellcmd.Word(group))
}
