package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/apiconn"
)

// responseError converts an error response from the daemon into an error.
func responseError(answer *http.Response) error {
	text, err := io.ReadAll(io.LimitReader(answer.Body, errorLimit))
	return apiconn.Answer{
		Status: answer.Status, Code: answer.StatusCode, Type: answer.Header.Get("Content-Type"), Text: text, Err: err,
	}.Error()
}

// malformedResponse returns the error for a malformed answer.
func (c *Client) malformedResponse(ctx context.Context, r request, err error) error {
	if ctx.Err() != nil {
		return c.place.Unreachable(ctx, err)
	}
	return apiconn.Failure(&httpapi.Error{
		Kind:    cnm.Internal,
		Message: fmt.Sprintf("%s /%s: cannot read the response from %s: %v", r.method, strings.Join(r.path, "/"), c.place.Address, err),
		Detail:  "is it a dnet daemon, and is it still running?",
	}, err)
}
