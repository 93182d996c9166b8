package httpserver

import (
	"context"
	"net/http"
	"net/url"
	"strings"
)

// Inside serves API requests in-process, without HTTP. It is for programs that open an engine themselves instead of
// calling a daemon. Request and response bodies are passed as Go values instead of JSON.
type Inside struct{ server *Server }

// NewInside returns an Inside that serves the same routes as New.
func NewInside(o Options) Inside {
	return Inside{&Server{Options: o, engine: o.Engine, repairs: o.Engine.Repair, private: true}}
}

// Answer calls the handler of the route that matches method and path. If the route takes a request body, the "in"
// parameter must point to the body. The result has the route's response type, or is nil if the route has no response
// body.
func (i Inside) Answer(ctx context.Context, method string, path []string, query url.Values, in any) (any, error) {
	asked := &request{Request: (&http.Request{Method: method}).WithContext(ctx), query: query, body: in}
	// Search linearly: for a few requests, that is faster than building an http.ServeMux.
	for _, group := range groups() {
		for _, r := range group() {
			if r.method != method || r.handle == nil || !asked.match(r.path, path) {
				continue
			}
			if err := r.checkQuery(query); err != nil {
				return nil, err
			}
			return r.handle(i.server, asked)
		}
	}
	return nil, invalid("%s /%s: no such route", method, strings.Join(path, "/"))
}

// match reports whether path matches a route's pattern, and sets the request's path values.
func (r *request) match(route string, path []string) bool {
	if strings.Count(route, "/") != len(path) {
		return false
	}
	i := 0
	for element := range strings.SplitSeq(route[1:], "/") {
		if name, parameter := strings.CutPrefix(element, "{"); parameter {
			r.SetPathValue(strings.TrimSuffix(name, "}"), path[i]) // harmless if the match fails later: routes with a common prefix share parameter names
		} else if element != path[i] {
			return false
		}
		i++
	}
	return true
}
