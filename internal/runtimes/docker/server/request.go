package server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// method is the handler of one plugin method. It takes the request body and returns the reply.
type method func(ctx context.Context, body []byte) (any, error)

// answer adapts a typed handler to a method that decodes the JSON request.
func answer[Request, Reply any](do func(context.Context, *Request) (Reply, error)) method {
	return func(ctx context.Context, body []byte) (any, error) {
		var in Request
		if _, takesNothing := any(in).(protocol.Empty); len(body) == 0 && !takesNothing {
			return nil, refusal{errRepeated, http.StatusBadRequest}
		}
		if err := decode(body, &in); err != nil {
			return nil, err
		}
		return do(ctx, &in)
	}
}

// refusal is an error with a specific HTTP status.
type refusal struct {
	error
	status int
}

// Unwrap returns the cause.
func (r refusal) Unwrap() error { return r.error }

func invalid(format string, values ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, values...))
}

// find returns the handler for a request. Docker takes status 404 to mean an unimplemented method, so no other error
// may use it.
func (s *Server) find(req *http.Request) (method, error) {
	name := strings.TrimPrefix(req.URL.Path, "/")
	m, ok := s.methods[name]
	if !ok {
		return nil, refusal{cnm.E(fmt.Sprintf("method %q", name), cnm.NotFound, errors.New("the plugin does not have it")), http.StatusNotFound}
	}
	if req.Method != http.MethodPost {
		return nil, refusal{invalid("method %q: called with %s; want POST", name, req.Method), http.StatusMethodNotAllowed}
	}
	return m, nil
}

func readBody(w http.ResponseWriter, req *http.Request) ([]byte, error) {
	text, err := io.ReadAll(http.MaxBytesReader(w, req.Body, maxBody))
	var tooLarge *http.MaxBytesError
	switch {
	case errors.As(err, &tooLarge):
		return nil, refusal{invalid("body: is larger than %d bytes", maxBody), http.StatusRequestEntityTooLarge}
	case err != nil:
		return nil, refusal{invalid("body: %w", err), http.StatusBadRequest}
	}
	return text, nil
}

// decode parses a request body that holds one JSON object. An empty body counts as an empty object, because some plugin
// methods have no arguments. Unknown JSON fields are ignored, because newer Docker versions may add fields. Driver
// options are not checked here; unknown ones are rejected when the options are parsed.
func decode(body []byte, into any) error {
	if len(bytes.TrimSpace(body)) == 0 {
		body = []byte("{}")
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber() // keep numbers in options as they were written
	err := decoder.Decode(into)
	if err == nil {
		if _, more := decoder.Token(); !errors.Is(more, io.EOF) {
			err = errors.New("unexpected data after the JSON object")
		}
	}
	if err != nil {
		return refusal{invalid("body: %w", err), http.StatusBadRequest}
	}
	return nil
}

// redecode converts a generically decoded JSON value to the type of into.
func redecode(value, into any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return invalid("%w", err)
	}
	if err := json.Unmarshal(text, into); err != nil {
		return invalid("%w", err)
	}
	return nil
}

// digest returns a hash that identifies a request. JSON encodes maps in key order, so it is stable.
func digest(request any) (string, error) {
	text, err := json.Marshal(request)
	if err != nil {
		return "", cnm.E("", cnm.Internal, err)
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:]), nil
}

// fail writes an error response. It sets both Err and Error, because Docker reads a different one depending on the
// plugin type.
func (s *Server) fail(w http.ResponseWriter, err error) {
	status := http.StatusInternalServerError
	var r refusal
	if errors.As(err, &r) {
		status = r.status
	}
	s.write(w, status, protocol.Failure{Err: err.Error(), Error: err.Error()})
}

func (s *Server) write(w http.ResponseWriter, status int, value any) {
	text, err := json.Marshal(value)
	if err != nil {
		s.Log.Error("encode an answer to the engine", "plugin", s.Name, "error", err)
		http.Error(w, `{"Err":"encode the answer: see the log of the plugin"}`, http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", protocol.ContentType)
	w.WriteHeader(status)
	_, _ = w.Write(append(text, '\n')) // a write error means that the client is gone
}
