package fleet

import (
	"bytes"
	"io"
	"net/http"
	"regexp"
)

// createCall matches the path of a request that creates a container.
var createCall = regexp.MustCompile(`^(?:/v[\d.]+)?/containers/create$`)

func createsContainer(r *http.Request) bool {
	return r.Method == http.MethodPost && createCall.MatchString(r.URL.Path)
}

// editBody returns a copy of a request with the body that edit makes of the original. A request without a body stays as
// it is.
func editBody(r *http.Request, edit func([]byte) ([]byte, error)) (*http.Request, error) {
	if r.Body == nil {
		return r, nil
	}
	defer r.Body.Close() //nolint:errcheck // read only

	body, err := io.ReadAll(r.Body)
	if err == nil {
		body, err = edit(body)
	}
	if err != nil {
		return nil, err
	}

	edited := r.Clone(r.Context())
	edited.Body = io.NopCloser(bytes.NewReader(body))
	edited.GetBody = nil
	edited.ContentLength = int64(len(body))

	return edited, nil
}
