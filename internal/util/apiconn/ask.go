package apiconn

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"strconv"
	"strings"
	"time"
)

// Ask sends one request on a new connection. target is a path with a query, and body is JSON or empty. An HTTP error
// status is returned as an Answer, not as an error.
//
// Ask is for programs that start once per container, because net/http takes longer to initialise than a daemon takes to
// answer. It speaks HTTP/1.0 (RFC 1945), in which closing the connection ends the response.
func (p Place) Ask(ctx context.Context, method, target string, body []byte) (out Answer, err error) {
	var dialer net.Dialer
	connection, err := dialer.DialContext(ctx, p.Network, p.Target)
	if err != nil {
		return out, p.Unreachable(ctx, err)
	}
	defer connection.Close() //nolint:errcheck // all is read, or nothing more is wanted
	defer context.AfterFunc(ctx, func() { _ = connection.SetDeadline(time.Unix(1, 0)) })()
	host := p.Target
	if p.Network == "unix" {
		host = "localhost"
	}
	head := fmt.Sprintf("%s %s HTTP/1.0\r\nHost: %s\r\nAccept: application/json\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n",
		method, target, host, len(body))
	// Keep going after a write error: the daemon may answer before it has read the whole request.
	_, writeErr := connection.Write(append([]byte(head), body...))
	reader := textproto.NewReader(bufio.NewReader(connection))
	line, err := reader.ReadLine()
	if err != nil {
		return out, p.Unreachable(ctx, errors.Join(writeErr, err))
	}
	_, out.Status, _ = strings.Cut(line, " ")
	code, _, _ := strings.Cut(out.Status, " ")
	if out.Code, err = strconv.Atoi(code); err != nil {
		return out, p.Unreachable(ctx, fmt.Errorf("the response %q is not HTTP", line))
	}
	header, err := reader.ReadMIMEHeader()
	if err == nil {
		out.Type = header.Get("Content-Type")
		out.Text, err = io.ReadAll(reader.R)
	}
	if length := header.Get("Content-Length"); err == nil && length != "" && length != strconv.Itoa(len(out.Text)) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return out, p.Unreachable(ctx, fmt.Errorf("the response is truncated: %w", err))
	}
	return out, nil
}
