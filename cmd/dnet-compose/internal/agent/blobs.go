package agent

import (
	"context"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

const (
	// encodingSize is what the encoding adds to a blob at most, and maxAllBlobs bounds the blobs of all projects, in bytes.
	encodingSize = 1 << 10
	maxAllBlobs  = 8 * mounted.MaxBlobSize
)

// Blobs stores the private state of projects on a host. Root and all logins with sudo see the same state; any other
// login has its own.
type Blobs interface {
	// ReadBlob returns what WriteBlob has stored under a name, or nothing.
	ReadBlob(ctx context.Context, project, name string) ([]byte, error)
	// ReadBlobs returns what each project has under a name.
	ReadBlobs(ctx context.Context, name string) ([][]byte, error)
	// WriteBlob replaces a blob atomically. Empty data deletes it.
	WriteBlob(ctx context.Context, project, name string, data []byte) error
}

// blob is the argument of both routes.
type blob struct {
	Project, Name string
	Data          []byte
}

// ReadBlob implements Blobs.
func (l *Local) ReadBlob(ctx context.Context, project, name string) ([]byte, error) {
	if root := l.rootClient(); root != nil {
		return root.ReadBlob(ctx, project, name)
	}
	return l.store.ReadBlob(project, name)
}

// ReadBlobs implements Blobs.
func (l *Local) ReadBlobs(ctx context.Context, name string) ([][]byte, error) {
	if root := l.rootClient(); root != nil {
		return root.ReadBlobs(ctx, name)
	}
	return l.store.ReadBlobs(name)
}

// WriteBlob implements Blobs.
func (l *Local) WriteBlob(ctx context.Context, project, name string, data []byte) error {
	if root := l.rootClient(); root != nil {
		return root.WriteBlob(ctx, project, name, data)
	}
	return l.store.WriteBlob(project, name, data)
}

// ReadBlob implements Blobs.
func (c *Client) ReadBlob(ctx context.Context, project, name string) ([]byte, error) {
	return callWithLimit[[]byte](ctx, c, "/blob/read", blob{Project: project, Name: name}, nil, mounted.MaxBlobSize+encodingSize)
}

// ReadBlobs implements Blobs.
func (c *Client) ReadBlobs(ctx context.Context, name string) ([][]byte, error) {
	return callWithLimit[[][]byte](ctx, c, "/blob/all", name, nil, maxAllBlobs)
}

// WriteBlob implements Blobs.
func (c *Client) WriteBlob(ctx context.Context, project, name string, data []byte) error {
	return callWithoutResult(ctx, c, "/blob/write", blob{Project: project, Name: name, Data: data}, nil)
}

func (l *Local) serveReadBlob(ctx context.Context, b blob) ([]byte, error) {
	return l.ReadBlob(ctx, b.Project, b.Name)
}

// serveWriteBlob adapts WriteBlob to handleCall. The result true is a placeholder, because every reply has a value.
func (l *Local) serveWriteBlob(ctx context.Context, b blob) (bool, error) {
	return true, l.WriteBlob(ctx, b.Project, b.Name, b.Data)
}
