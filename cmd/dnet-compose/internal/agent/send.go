package agent

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"io"
	"net/http"
	"net/url"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// errorTrailer carries an error that occurs after the response has begun.
const errorTrailer = "Error"

// Send implements Host.
func (l *Local) Send(ctx context.Context, batch mounted.Batch, to io.Writer) error {
	if root := l.rootClientForFiles(); root != nil {
		return root.Send(ctx, batch, to)
	}
	return batch.Send(to)
}

// Send implements Host.
func (c *Client) Send(ctx context.Context, batch mounted.Batch, to io.Writer) error {
	return download(ctx, c, "/send", batch, to)
}

// download calls a route of handleDownload, and copies its response to a writer.
func download[In any](ctx context.Context, c *Client, path string, in In, to io.Writer) error {
	var argument bytes.Buffer
	if err := gob.NewEncoder(&argument).Encode(in); err != nil {
		return err
	}

	reply, err := c.roundTrip(ctx, path, &argument)
	if err != nil {
		return err
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	if _, err := io.Copy(to, reply.Body); err != nil {
		return err
	}

	// If the agent has failed in the middle of the stream, the trailer says why.
	message, err := url.QueryUnescape(reply.Trailer.Get(errorTrailer))
	if message != "" {
		return errors.New(message)
	}
	return err
}

// handleDownload turns a function that writes a stream into an HTTP handler.
func handleDownload[In any](write func(context.Context, In, io.Writer) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var in In
		if err := gob.NewDecoder(r.Body).Decode(&in); err != nil {
			writeError(w, err)
			return
		}

		w.Header().Set("Trailer", errorTrailer)
		w.WriteHeader(http.StatusOK)
		if err := write(r.Context(), in, w); err != nil {
			w.Header().Set(errorTrailer, url.QueryEscape(err.Error()))
		}
	}
}
