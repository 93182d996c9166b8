package versioned

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/remotestore"
)

// These constants limit the size of the store's commit history. The history is kept in the head, a special entry that
// every commit rewrites.
const (
	maxCommits = 64
	// maxKeys limits the total number of keys listed in the store's commit history. A commit whose keys do not fit is
	// recorded without them, which forces readers to reload the whole store.
	maxKeys = 128
	// maxKeyBytes is the maximum total length, in bytes, of all keys that the store's commit history lists.
	maxKeyBytes = 16 << 10
)

// formVersion is the format version of the head, the special entry that every commit rewrites.
const formVersion = 1

// head is the JSON value of the entry that every commit writes.
type head struct {
	Form int `json:"form"`
	// Sequence counts the commits of the store.
	Sequence uint64 `json:"sequence"`
	// Commits are the most recent commits, oldest first.
	Commits []commit `json:"commits"`
}

// commit lists the keys that one commit changed.
type commit struct {
	ID string `json:"id"`
	// Keys are the changed keys in base64, since a key may have bytes that a JSON string cannot.
	Keys []string `json:"keys,omitempty"`
	// Many is true if the keys were omitted because there are too many.
	Many bool `json:"many,omitempty"`
}

func newID() string {
	id := make([]byte, 12)
	_, _ = rand.Read(id) // does not fail: see its documentation
	return base64.RawURLEncoding.EncodeToString(id)
}

// parseHead decodes the head entry. An empty value, as in a new store, gives an empty head.
func parseHead(value []byte) (head, error) {
	if len(value) == 0 {
		return head{Form: formVersion}, nil
	}
	var h head
	if err := json.Unmarshal(value, &h); err != nil {
		return head{}, cnm.E("", cnm.Internal, fmt.Errorf("the store's head is damaged (%w); was it written by another program?", err))
	}
	if h.Form != formVersion || len(h.Commits) > maxCommits || uint64(len(h.Commits)) > h.Sequence {
		return head{}, cnm.E("", cnm.Unsupported, fmt.Errorf("the store's head has form %d, not %d: another version wrote it", h.Form, formVersion))
	}
	return h, nil
}

// after returns the encoded head for a new commit that follows h.
func (h head) after(id string, writes []remotestore.Write) ([]byte, error) {
	made := commit{ID: id}
	for _, w := range writes {
		made.Keys = append(made.Keys, base64.RawURLEncoding.EncodeToString([]byte(w.Key)))
	}
	commits := append(h.Commits[:len(h.Commits):len(h.Commits)], made)
	commits = commits[max(0, len(commits)-maxCommits):]
	// Going from the newest commit to the oldest, keep each commit's list of changed keys until the total exceeds
	// maxKeys or maxKeyBytes. Drop the lists of the remaining commits.
	keys, size := 0, 0
	for i := len(commits) - 1; i >= 0; i-- {
		for _, key := range commits[i].Keys {
			keys++
			size += len(key)
		}
		if keys > maxKeys || size > maxKeyBytes {
			commits[i].Keys, commits[i].Many = nil, true
		}
	}
	return json.Marshal(head{Form: formVersion, Sequence: h.Sequence + 1, Commits: commits})
}

// last returns the ID of the latest commit, or "" if there is none. Unlike a version number, an ID cannot recur after
// the store is deleted and recreated.
func (h head) last() string {
	if len(h.Commits) == 0 {
		return ""
	}
	return h.Commits[len(h.Commits)-1].ID
}

// follows returns the commits made between an earlier head and h. It returns false if h's history does not reach back
// to the earlier head, either because too many commits followed or because the store was recreated.
func (h head) follows(earlier head) ([]commit, bool) {
	if h.Sequence < earlier.Sequence || h.Sequence-earlier.Sequence > uint64(len(h.Commits)) {
		return nil, false
	}
	at := len(h.Commits) - int(h.Sequence-earlier.Sequence)
	if earlier.Sequence > 0 && (at == 0 || h.Commits[at-1].ID != earlier.last()) {
		return nil, false
	}
	return h.Commits[at:], true
}

// since returns the keys that were changed by the commits between an earlier head and h. The second result is false if
// h's commit history does not list all those keys.
func (h head) since(earlier head) ([]string, bool) {
	commits, ok := h.follows(earlier)
	var keys []string
	for _, c := range commits {
		ok = ok && !c.Many
		for _, encoded := range c.Keys {
			key, err := base64.RawURLEncoding.DecodeString(encoded)
			ok = ok && err == nil
			keys = append(keys, string(key))
		}
	}
	return keys, ok
}

// made reports whether the commit with the given ID was applied, according to h's commit history. The "earlier"
// parameter is the head that the commit was based on. If the history has no such commit and does not reach back to that
// head, the outcome is unknown, and the second result is false.
func (h head) made(id string, earlier head) (made, known bool) {
	for _, c := range h.Commits {
		if c.ID == id {
			return true, true
		}
	}
	_, known = h.follows(earlier)
	return false, known
}
