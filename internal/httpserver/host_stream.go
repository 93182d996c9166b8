package httpserver

import (
	"context"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// hostStreamRoute turns a connection to the API into one to a client of another host's API, which makes the same request.
// dnet compose sends images that way. It is no part of the public API, and so not among the routes.
const hostStreamRoute = "POST /cluster/streams/{host}/{ticket}"

const (
	// stallTime is how long another host may accept no data before its stream ends.
	stallTime = time.Minute
	// streamBuffer is the size of a stream's reads, in bytes.
	streamBuffer = 256 << 10
)

func (s *Server) serveHostStream(w http.ResponseWriter, req *http.Request) {
	m, err := s.membership()
	if err != nil {
		s.fail(w, req, err)
		return
	}

	remote, err := m.OpenStream(req.Context(), req.PathValue("host"), req.PathValue("ticket"))
	if err != nil {
		s.fail(w, req, err)
		return
	}
	defer remote.Close() //nolint:errcheck // the ends of the stream notice what is lost

	local, _, err := http.NewResponseController(w).Hijack() // nothing is buffered: the client waits for the response
	if err != nil {
		s.fail(w, req, cnm.E("stream to another host", cnm.Unsupported, err))
		return
	}
	defer local.Close() //nolint:errcheck // as above

	_ = local.SetDeadline(time.Time{}) // it fails only for a closed connection
	if _, err := io.WriteString(local, "HTTP/1.1 101 Switching Protocols\r\n\r\n"); err == nil {
		joinStreams(s.ctx, local, remote)
	}
}

// joinStreams copies data in both directions, until either connection or ctx ends.
func joinStreams(ctx context.Context, local, remote net.Conn) {
	end := func() { _, _ = local.Close(), remote.Close() }
	defer context.AfterFunc(ctx, end)()

	received := make(chan struct{})
	go func() {
		defer close(received)
		_, _ = io.Copy(local, remote)
		end()
	}()

	// The struct hides WriteTo, which would ignore the buffer.
	_, _ = io.CopyBuffer(impatientWriter{remote}, struct{ io.Reader }{local}, make([]byte, streamBuffer))
	end()
	<-received
}

// impatientWriter fails a write that takes longer than stallTime.
type impatientWriter struct{ conn net.Conn }

// Write implements io.Writer.
func (w impatientWriter) Write(data []byte) (int, error) {
	if err := w.conn.SetWriteDeadline(time.Now().Add(stallTime)); err != nil {
		return 0, err
	}
	return w.conn.Write(data)
}
