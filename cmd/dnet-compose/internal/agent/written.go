package agent

import (
	"context"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
)

// Writes tells whether a container has changed its data.
type Writes interface {
	// ReadClock returns the host's time.
	ReadClock(context.Context) (time.Time, error)
	// FindWritten calls datamove.FindWritten on the host, as root if it can.
	FindWritten(context.Context, datamove.WriteQuery) (string, error)
}

// ReadClock implements Writes.
func (*Local) ReadClock(context.Context) (time.Time, error) { return time.Now().UTC(), nil }

// FindWritten implements Writes.
func (l *Local) FindWritten(ctx context.Context, q datamove.WriteQuery) (string, error) {
	if root := l.rootClient(); root != nil {
		return root.FindWritten(ctx, q)
	}

	return datamove.FindWritten(ctx, q)
}

// ReadClock implements Writes.
func (c *Client) ReadClock(ctx context.Context) (time.Time, error) {
	return call[time.Time](ctx, c, "/clock", true, nil)
}

// FindWritten implements Writes.
func (c *Client) FindWritten(ctx context.Context, q datamove.WriteQuery) (string, error) {
	return call[string](ctx, c, "/data/written", q, nil)
}
