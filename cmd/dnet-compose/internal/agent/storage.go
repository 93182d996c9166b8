package agent

import (
	"context"
	"strconv"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// StorageQuery asks about the paths at which a project has or may get data.
type StorageQuery struct {
	Project string
	Paths   []string
}

// Storage answers a StorageQuery.
type Storage struct {
	Places map[string]datamove.Place
	// State is the login's state directory, and Stamp the project's versions.StampBlob in it, or zero.
	State string
	Stamp int64
	// Sudo is true if the login has needed sudo to answer.
	Sudo bool
}

// ReadStorage answers a query from a host's store.
func ReadStorage(store *mounted.Store, q StorageQuery) Storage {
	storage := Storage{Places: datamove.Inspect(q.Paths)}

	// Without State, no command compares the stamp, so an unreadable one does not count as a return to a snapshot.
	if text, err := store.ReadBlob(q.Project, versions.StampBlob); err == nil {
		storage.State = store.State
		storage.Stamp, _ = strconv.ParseInt(string(text), 10, 64) // it is empty before the first deployment
	}

	return storage
}

// InspectStorage implements DataMover.
func (l *Local) InspectStorage(ctx context.Context, q StorageQuery) (Storage, error) {
	if root := l.rootClient(); root != nil {
		storage, err := root.InspectStorage(ctx, q)
		storage.Sudo = true
		return storage, err
	}

	return ReadStorage(l.store, q), nil
}

// MarkData implements DataMover.
func (l *Local) MarkData(ctx context.Context, marking datamove.Marking) error {
	if root := l.rootClient(); root != nil {
		return root.MarkData(ctx, marking)
	}

	return datamove.SetMark(marking)
}

// InspectStorage implements DataMover.
func (c *Client) InspectStorage(ctx context.Context, q StorageQuery) (Storage, error) {
	return call[Storage](ctx, c, "/data/inspect", q, nil)
}

// MarkData implements DataMover.
func (c *Client) MarkData(ctx context.Context, marking datamove.Marking) error {
	return callWithoutResult(ctx, c, "/data/mark", marking, nil)
}
