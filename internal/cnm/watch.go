package cnm

import (
	"context"
	"iter"
)

// Watcher is a Store that can be watched for changes. A store that only one process uses need not implement it.
type Watcher interface {
	// Watch yields batches of changes to the entries below prefix. The first batch lists all existing entries, and may
	// be empty. Later batches hold changes as they are committed. The writes of one Update are never split across two
	// batches. If a key changes several times, Watch may skip all but the last change.
	//
	// If the connection breaks, Watch reads the entries again and yields the differences, so no change is lost. A
	// restore from a backup is likewise yielded as the changes that produce the restored content.
	//
	// If the store does not answer, Watch yields an error, and retries for as long as the caller keeps iterating. Once
	// the store answers, Watch yields a batch even if nothing changed.
	//
	// The watch ends when ctx is done or the store is closed. Close waits for the caller's loop body to return.
	Watch(ctx context.Context, prefix string) iter.Seq2[[]StoreChange, error]
}

// StoreChange is an entry that was written or deleted.
type StoreChange struct {
	Key string
	// Value is nil if the entry was deleted.
	Value   []byte
	Deleted bool
}
