package cnm

import (
	"context"
	"iter"
)

// Watcher is a Store that can be watched for changes. A store that only one process uses need not implement it.
type Watcher interface {
	// Watch first yields every entry below prefix as a change, even if there are none, and then yields changes as they
	// are committed. The writes of one Update are never split across two yields.
	//
	// No change is lost if the connection breaks: the state is read again and the differences are yielded. If a key
	// changes several times, only the last change may be yielded. If the store does not answer, Watch yields an error
	// and keeps retrying as long as the loop continues; it yields again once the store answers, even if nothing
	// changed. A restore from a backup is yielded as the changes that produce the restored content. The watch ends when
	// ctx is done or the store is closed; Close waits for the loop body to return.
	Watch(ctx context.Context, prefix string) iter.Seq2[[]StoreChange, error]
}

// StoreChange is an entry that was written or deleted.
type StoreChange struct {
	Key string
	// Value is nil if the entry was deleted.
	Value   []byte
	Deleted bool
}
