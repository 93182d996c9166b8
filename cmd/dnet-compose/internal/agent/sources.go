package agent

import (
	"context"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// DescribeSources implements Host.
func (l *Local) DescribeSources(ctx context.Context, q mounted.SourceQuery) (mounted.Sources, error) {
	if root := l.rootClientForFiles(); root != nil {
		return root.DescribeSources(ctx, q)
	}
	return l.store.DescribeSources(q), nil
}

// DescribeSources implements Host.
func (c *Client) DescribeSources(ctx context.Context, q mounted.SourceQuery) (mounted.Sources, error) {
	return call[mounted.Sources](ctx, c, "/sources", q, nil)
}
