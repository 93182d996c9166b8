package httpserver

import (
	"context"
	"net"

	"github.com/docker/libnetwork/internal/kernel/hangup"
)

type connectionKey struct{}

// WithConnection stores conn in ctx, for Connection to return. Use it as an http.Server's ConnContext.
func WithConnection(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connectionKey{}, conn)
}

// Connection returns the connection that WithConnection stored in a request's context.
func Connection(ctx context.Context) (conn net.Conn, known bool) {
	conn, known = ctx.Value(connectionKey{}).(net.Conn)
	return conn, known
}

// abandoned reports whether a request's client has disconnected. It checks the socket as well as ctx, because ctx is
// cancelled only after another goroutine has noticed the disconnection.
func abandoned(ctx context.Context) bool {
	conn, known := Connection(ctx)
	return ctx.Err() != nil || (known && hangup.Seen(conn))
}
