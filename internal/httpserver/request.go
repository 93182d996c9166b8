package httpserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// maxBody is the maximum size of a request body in bytes. It is about a hundred times what any realistic request needs.
const maxBody = 1 << 20

// deadlineWriter is a ResponseWriter that sets a new write deadline for each write, so that slow clients time out but slow
// handlers do not.
type deadlineWriter struct {
	http.ResponseWriter
	limit time.Duration
	// ending, if not nil, is cancelled when the server closes. From then on, each write has the shorter timeout closeTime.
	ending context.Context
}

// Unwrap returns the underlying writer, for http.ResponseController.
func (p *deadlineWriter) Unwrap() http.ResponseWriter { return p.ResponseWriter }

func (p *deadlineWriter) begin() {
	control := http.NewResponseController(p.ResponseWriter)
	_ = control.SetWriteDeadline(time.Now().Add(p.limit)) // some writers do not support deadlines
	// If the server is closing, shorten the deadline. This check must come after setting the normal deadline: on
	// closing, another goroutine also sets the short deadline, and the line above may have just overwritten it.
	if p.ending != nil && p.ending.Err() != nil {
		_ = control.SetWriteDeadline(time.Now().Add(closeTime))
	}
}

// WriteHeader renews the write deadline, and sends the header.
func (p *deadlineWriter) WriteHeader(status int) {
	p.begin()
	p.ResponseWriter.WriteHeader(status)
}

// Write renews the write deadline, and writes to the response.
func (p *deadlineWriter) Write(text []byte) (int, error) {
	p.begin()
	return p.ResponseWriter.Write(text)
}

// request is an HTTP request with its query and body decoded.
type request struct {
	*http.Request
	w     http.ResponseWriter
	query url.Values
	// body points to the decoded request body, or is nil if the route takes none.
	body any
}

// serve decodes a request, calls the route's handler, and writes the response.
func (s *Server) serve(w http.ResponseWriter, req *http.Request, r route) {
	decoded := &request{Request: req, w: w, query: req.URL.Query()}
	if err := r.checkQuery(decoded.query); err != nil {
		s.fail(w, req, err)
		return
	}
	if r.in != nil {
		decoded.body = r.in()
		if err := decodeBody(w, req, decoded.body, r.optional); err != nil {
			s.fail(w, req, err)
			return
		}
	}

	// The body has been read, so clear the read deadline.
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{}) // some writers do not support deadlines

	s.refresh(req.Context(), r)
	if r.stream != nil {
		if err := r.stream(s, decoded); err != nil {
			s.fail(w, req, err)
		}
		return
	}

	out, err := r.handle(s, decoded)
	if err != nil {
		s.fail(w, req, err)
		return
	}
	s.answer(w, r.status, out)
}

// answer writes a JSON response whose body is the "out" parameter. If that is nil, the response has no body.
func (s *Server) answer(w http.ResponseWriter, status int, out any) {
	if health, ok := out.(httpapi.Health); ok && !health.Healthy {
		status = http.StatusServiceUnavailable
	}
	if out == nil {
		w.WriteHeader(status)
		return
	}
	text, err := json.Marshal(out)
	if err != nil {
		s.Log.Error("encode a response", "error", err)
		http.Error(w, "cannot encode the response", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(append(text, '\n')) // the client may have gone
}

// statusError is an error with an HTTP status that overrides the default for its kind.
type statusError struct {
	error
	status int
}

func (e statusError) Unwrap() error { return e.error }

func status(code int, kind cnm.Kind, format string, args ...any) error {
	return statusError{cnm.E("", kind, fmt.Errorf(format, args...)), code}
}

func invalid(format string, args ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, args...))
}

func quote(what, name string) string { return fmt.Sprintf("%s %q", what, name) }

// fail writes an error response, as JSON if the client accepts that and otherwise as text.
func (s *Server) fail(w http.ResponseWriter, req *http.Request, err error) {
	kind := cnm.KindOf(err)
	code := httpapi.Status(kind)
	var own statusError
	if errors.As(err, &own) {
		code = own.status
	}
	if kind == cnm.Internal {
		s.Log.Error("answer a request", "method", req.Method, "path", req.URL.Path, "error", err)
	}
	if !acceptsJSON(req) {
		http.Error(w, err.Error(), code)
		return
	}
	s.answer(w, code, &httpapi.Error{Message: err.Error(), Kind: kind})
}

func acceptsJSON(req *http.Request) bool { return accepts(req, "application/json") }

// accepts reports whether the request's Accept header lists the media type explicitly. A wildcard such as */* does not
// count.
func accepts(req *http.Request, wanted string) bool {
	for _, line := range req.Header.Values("Accept") {
		for part := range strings.SplitSeq(line, ",") {
			if kind, _, err := mime.ParseMediaType(part); err == nil && kind == wanted {
				return true
			}
		}
	}
	return false
}

// unversioned strips a version prefix such as /v1 from the request's path. The first path element counts as a version
// if no route starts with it, and some route starts with the second element.
func (s *Server) unversioned(req *http.Request) *http.Request {
	first, rest, found := strings.Cut(strings.TrimPrefix(req.URL.Path, "/"), "/")
	second, _, _ := strings.Cut(rest, "/")
	if !found || slices.Contains(s.first, first) || !slices.Contains(s.first, second) {
		return req
	}
	out := new(http.Request)
	*out = *req
	url := *req.URL
	url.Path, url.RawPath = "/"+rest, ""
	if raw := strings.TrimPrefix(req.URL.EscapedPath(), "/"); raw != "" {
		if _, after, ok := strings.Cut(raw, "/"); ok {
			url.RawPath = "/" + after
		}
	}
	out.URL = &url
	return out
}

// flag parses a boolean query parameter. A missing parameter is false.
func (r *request) flag(name string) (bool, error) {
	text := r.query.Get(name)
	if text == "" {
		return false, nil
	}
	value, err := strconv.ParseBool(text)
	if err != nil {
		return false, invalid("query %q: value %q: want true or false", name, text)
	}
	return value, nil
}

// matchLabels reports whether labels match every "label" query parameter, each of which is a key or key=value.
func (r *request) matchLabels(labels map[string]string) bool {
	return !slices.ContainsFunc(r.query["label"], func(wanted string) bool {
		key, value, exact := strings.Cut(wanted, "=")
		got, found := labels[key]
		return !found || (exact && got != value)
	})
}

// matchName reports whether an object passes the request's filter. If the query has a "name" parameter, the object's
// name must equal it. Otherwise the object's ID must start with the "partial-id" parameter, if there is one.
func (r *request) matchName(name, id string) bool {
	if wanted := r.query.Get("name"); wanted != "" {
		return name == wanted
	}
	return strings.HasPrefix(id, r.query.Get("partial-id"))
}
