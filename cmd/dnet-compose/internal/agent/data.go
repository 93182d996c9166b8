package agent

import (
	"context"
	"io"
	"net/http"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
)

// DataMover runs the functions of package datamove on a host, as root.
type DataMover interface {
	// DescribeData fails if the host cannot take part in a copy.
	DescribeData(context.Context, datamove.Query) (datamove.Info, error)
	ExportData(ctx context.Context, path string, to io.Writer) error
	ImportData(ctx context.Context, target datamove.Target, archive io.Reader) error
	CommitData(ctx context.Context, path string) error
	DiscardData(ctx context.Context, path string) error
	SetDataAside(context.Context, datamove.Aside) error
	// InspectStorage and MarkData need no root.
	InspectStorage(context.Context, StorageQuery) (Storage, error)
	MarkData(context.Context, datamove.Marking) error
}

// addDataRoutes registers the routes of DataMover. A method without a result replies with the placeholder true.
func (l *Local) addDataRoutes(routes *http.ServeMux) {
	routes.Handle("POST /data/describe", handleCall(l.DescribeData))
	routes.Handle("POST /data/export", handleDownload(l.ExportData))
	routes.Handle("POST /data/import", handle(func(ctx context.Context, target datamove.Target, archive io.Reader) (bool, error) {
		return true, l.ImportData(ctx, target, archive)
	}))
	routes.Handle("POST /data/commit", handleCall(func(ctx context.Context, path string) (bool, error) {
		return true, l.CommitData(ctx, path)
	}))
	routes.Handle("POST /data/discard", handleCall(func(ctx context.Context, path string) (bool, error) {
		return true, l.DiscardData(ctx, path)
	}))
	routes.Handle("POST /data/aside", handleCall(func(ctx context.Context, aside datamove.Aside) (bool, error) {
		return true, l.SetDataAside(ctx, aside)
	}))
	routes.Handle("POST /data/inspect", handleCall(l.InspectStorage))
	routes.Handle("POST /data/mark", handleCall(func(ctx context.Context, marking datamove.Marking) (bool, error) {
		return true, l.MarkData(ctx, marking)
	}))
}

// DescribeData implements DataMover.
func (l *Local) DescribeData(ctx context.Context, q datamove.Query) (datamove.Info, error) {
	if root := l.rootClient(); root != nil {
		return root.DescribeData(ctx, q)
	}
	if err := datamove.CheckHost(ctx); err != nil {
		return datamove.Info{}, err
	}
	return datamove.Describe(ctx, q)
}

// ExportData implements DataMover.
func (l *Local) ExportData(ctx context.Context, path string, to io.Writer) error {
	if root := l.rootClient(); root != nil {
		return root.ExportData(ctx, path, to)
	}
	return datamove.Export(ctx, path, to)
}

// ImportData implements DataMover.
func (l *Local) ImportData(ctx context.Context, target datamove.Target, archive io.Reader) error {
	if root := l.rootClient(); root != nil {
		return root.ImportData(ctx, target, archive)
	}
	return datamove.Import(ctx, target, archive)
}

// CommitData implements DataMover.
func (l *Local) CommitData(ctx context.Context, path string) error {
	if root := l.rootClient(); root != nil {
		return root.CommitData(ctx, path)
	}
	return datamove.Commit(path)
}

// DiscardData implements DataMover.
func (l *Local) DiscardData(ctx context.Context, path string) error {
	if root := l.rootClient(); root != nil {
		return root.DiscardData(ctx, path)
	}
	return datamove.Discard(path)
}

// SetDataAside implements DataMover.
func (l *Local) SetDataAside(ctx context.Context, aside datamove.Aside) error {
	if root := l.rootClient(); root != nil {
		return root.SetDataAside(ctx, aside)
	}
	return datamove.SetAside(aside)
}

// DescribeData implements DataMover.
func (c *Client) DescribeData(ctx context.Context, q datamove.Query) (datamove.Info, error) {
	return call[datamove.Info](ctx, c, "/data/describe", q, nil)
}

// ExportData implements DataMover.
func (c *Client) ExportData(ctx context.Context, path string, to io.Writer) error {
	return download(ctx, c, "/data/export", path, to)
}

// ImportData implements DataMover.
func (c *Client) ImportData(ctx context.Context, target datamove.Target, archive io.Reader) error {
	return callWithoutResult(ctx, c, "/data/import", target, archive)
}

// CommitData implements DataMover.
func (c *Client) CommitData(ctx context.Context, path string) error {
	return callWithoutResult(ctx, c, "/data/commit", path, nil)
}

// DiscardData implements DataMover.
func (c *Client) DiscardData(ctx context.Context, path string) error {
	return callWithoutResult(ctx, c, "/data/discard", path, nil)
}

// SetDataAside implements DataMover.
func (c *Client) SetDataAside(ctx context.Context, aside datamove.Aside) error {
	return callWithoutResult(ctx, c, "/data/aside", aside, nil)
}
