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

// Ask sends a request by a connection of its own. The target is a path with a query; the body, if there
// is one, is JSON. An answer that is an error is none of Ask.
//
// It is for programs that are started for each container: net/http takes longer to start than a daemon
// takes to answer. It speaks HTTP/1.0 (RFC 1945), in which the end of the connection is that of the
// answer.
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
	// A daemon may answer before it has read all, and read no further.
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
