package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/apiconn"
)

const (
	// errorLimit is the maximum number of bytes read from the body of an error response, or from a body that is being
	// discarded.
	errorLimit = 64 << 10
	// jsonType is the API's media type.
	jsonType = "application/json"
)

// request describes one HTTP request to the daemon.
type request struct {
	method string
	// path holds the segments of the URL path. Each is escaped separately.
	path  []string
	query url.Values
	// body is sent as JSON unless it is nil.
	body any
	// accept is the value of the Accept header. Empty means application/json.
	accept string
	header map[string]string
}

// send sends a request, and returns a response whose body the caller must close. An HTTP status of 400 or above is
// returned as an error, except for the status codes listed in the "also" parameter.
func (c *Client) send(ctx context.Context, r request, also ...int) (*http.Response, error) {
	address := c.base
	escaped := make([]string, len(r.path))
	for i, element := range r.path {
		if element == "" {
			return nil, &httpapi.Error{Kind: cnm.Invalid, Message: fmt.Sprintf("%s %s: empty ID or name", r.method, strings.Join(r.path, "/"))}
		}
		escaped[i] = apiconn.Escape(element)
	}
	address.Path = "/" + strings.Join(r.path, "/")
	address.RawPath = "/" + strings.Join(escaped, "/")
	address.RawQuery = r.query.Encode()
	var body io.Reader
	if r.body != nil {
		text, err := json.Marshal(r.body)
		if err != nil {
			return nil, &httpapi.Error{Kind: cnm.Invalid, Message: fmt.Sprintf("%s %s: %v", r.method, address.Path, err)}
		}
		body = bytes.NewReader(text)
	}
	asked, err := http.NewRequestWithContext(ctx, r.method, address.String(), body)
	if err != nil {
		return nil, &httpapi.Error{Kind: cnm.Invalid, Message: fmt.Sprintf("%s %s: %v", r.method, address.Path, err)}
	}
	if c.token != "" {
		asked.Header.Set("Authorization", "Bearer "+c.token)
	}
	asked.Header.Set("Accept", jsonType)
	if r.accept != "" {
		// Accept JSON too, so that errors arrive as JSON even if a successful response has another type.
		asked.Header.Set("Accept", r.accept+", "+jsonType)
	}
	if r.body != nil {
		asked.Header.Set("Content-Type", jsonType)
	}
	for name, value := range r.header {
		asked.Header.Set(name, value)
	}
	answer, err := c.http.Do(asked)
	if err != nil {
		return nil, c.place.Unreachable(ctx, err)
	}
	if answer.StatusCode < http.StatusBadRequest {
		return answer, nil
	}
	for _, status := range also {
		if status == answer.StatusCode {
			return answer, nil
		}
	}
	defer answer.Body.Close() //nolint:errcheck // read only
	return nil, responseError(answer)
}

// ask sends a request and decodes the JSON response into a T.
func ask[T any](ctx context.Context, c *Client, r request, also ...int) (out T, err error) {
	answer, err := c.send(ctx, r, also...)
	if err != nil {
		return out, err
	}
	defer answer.Body.Close() //nolint:errcheck // read only
	if err := json.NewDecoder(answer.Body).Decode(&out); err != nil {
		return out, c.malformedResponse(ctx, r, err)
	}
	return out, nil
}

// execute sends a request and discards the response body.
func (c *Client) execute(ctx context.Context, r request) error {
	answer, err := c.send(ctx, r)
	if err != nil {
		return err
	}
	defer answer.Body.Close() //nolint:errcheck // read only
	// Drain the body so that the connection can be reused.
	_, _ = io.Copy(io.Discard, io.LimitReader(answer.Body, errorLimit))
	return nil
}

func get(path ...string) request { return request{method: http.MethodGet, path: path} }

func post(body any, path ...string) request {
	return request{method: http.MethodPost, path: path, body: body}
}

func remove(path ...string) request { return request{method: http.MethodDelete, path: path} }

// forced returns r with the query parameter force=true added, or r unchanged if force is false. That parameter makes
// the daemon delete an object even if it is in use.
func (r request) forced(force bool) request {
	if !force {
		return r
	}
	return r.where("force", "true")
}

// where adds query parameters from key-value pairs, skipping empty values.
func (r request) where(pairs ...string) request {
	if r.query == nil {
		r.query = url.Values{}
	}
	for i := 0; i+1 < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			r.query.Add(pairs[i], pairs[i+1])
		}
	}
	return r
}

// labelled adds a "label" query parameter for each label.
func (r request) labelled(labels []string) request {
	for _, label := range labels {
		r = r.where("label", label)
	}
	return r
}
