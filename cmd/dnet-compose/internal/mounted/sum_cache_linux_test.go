package mounted

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestSumCacheReadsOnlyFilesWithAnotherState(t *testing.T) {
	cache, path := sumCache(t.TempDir()), filepath.Join(t.TempDir(), "file")

	// sum writes the file, and returns its checksum as if it had kept a state.
	sum := func(letter string, state fileState) string {
		if err := os.WriteFile(path, []byte(strings.Repeat(letter, minCachedBytes)), 0o600); err != nil {
			t.Fatal(err)
		}
		entry := describe(path)
		if entry.state.Changed == 0 || entry.state.Inode == 0 {
			t.Fatalf("the file has the state %+v", entry.state)
		}
		entry.state = &state

		return cache.sumSource(path, entry).Sum
	}

	old := fileState{Inode: 1, Size: 1, Modified: 1, Changed: 1}
	for name, other := range map[string]fileState{"inode": {2, 1, 1, 1}, "size": {1, 2, 1, 1}, "change time": {1, 1, 1, 2}} {
		first := sum("a", old)
		if sum("b", old) != first {
			t.Error("a file with the same state is read again")
		}
		if sum("b", other) == first {
			t.Errorf("a file with another %s is not read", name)
		}
	}

	recent := fileState{Changed: time.Now().Add(time.Hour).UnixNano()} // in the future, so that a slow test changes nothing
	if first := sum("a", recent); sum("b", recent) == first {
		t.Error("a second change in the same instant is missed")
	}

	if err := os.WriteFile(cache.pathOf(path), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if sum("c", old) != withSum(path, describe(path)).Sum {
		t.Error("a damaged cache gives a wrong checksum")
	}
}

func TestFingerprintKeepsItsStoredFormat(t *testing.T) {
	for _, e := range []Entry{{Kind: File, Mode: os.ModeSetuid | 0o755, UID: 7, GID: defaultID, Sum: "ab"}, {Kind: Link, Sum: "a \"\\\x7fé\xff"}} {
		if got, want := string(e.appendContent(nil, "é\n")), fmt.Sprintf("%q %s %q", "é\n", e.Kind, e.Sum); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if want := fmt.Sprintf("%s %o %d:%d %+q", e.Kind, uint32(e.Mode), e.UID, e.GID, e.Sum); e.fingerprint() != want {
			t.Errorf("got %s, want %s", e.fingerprint(), want)
		}
	}
}
