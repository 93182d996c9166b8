package httpserver

import (
	"context"
	"net/http"
	"net/url"
	"strings"
)

// Inside answers requests of the program that it is in, which has the records for itself. Bodies and
// answers are the values that clients send and get as JSON.
type Inside struct{ server *Server }

// NewInside returns what answers with the routes of New.
func NewInside(o Options) Inside {
	return Inside{&Server{Options: o, engine: o.Engine.Inside(), repairs: o.Engine.Repair, private: true}}
}

// Answer does what the route says. In points to the body, if the route has one; the answer is of the
// type that the route names, or nil.
func (i Inside) Answer(ctx context.Context, method string, path []string, query url.Values, in any) (any, error) {
	asked := &request{Request: (&http.Request{Method: method}).WithContext(ctx), query: query, body: in}
	// A table is enough for a few requests: an http.ServeMux takes longer to make.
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

// match compares a path with that of a route, and sets what stands for the route's parameters.
func (r *request) match(route string, path []string) bool {
	if strings.Count(route, "/") != len(path) {
		return false
	}
	i := 0
	for element := range strings.SplitSeq(route[1:], "/") {
		if name, parameter := strings.CutPrefix(element, "{"); parameter {
			r.SetPathValue(strings.TrimSuffix(name, "}"), path[i]) // routes that begin alike name it alike
		} else if element != path[i] {
			return false
		}
		i++
	}
	return true
}
