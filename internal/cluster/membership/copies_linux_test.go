package membership_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
)

// writeLog gives a member's directory a log with a text.
func writeLog(t *testing.T, data membership.Data, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(data.Log(), 0o700), os.WriteFile(filepath.Join(data.Log(), "0.wal"), []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// logs returns the text of the log in use, followed by those of the copies.
func logs(folder membership.Directory) (out []string) {
	for _, data := range append([]membership.Data{folder.Data()}, folder.Copies()...) {
		text, _ := os.ReadFile(filepath.Join(data.Log(), "0.wal"))
		out = append(out, string(text))
	}
	return out
}

// joined returns the directory of a host that has joined a cluster and has the CA key, and a backup with that key.
func joined(t *testing.T) (membership.Directory, *membership.Joined, *membership.Backup) {
	t.Helper()
	f := found(t)
	in, err := join(t, f.at, f.invite(t, time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	authority, err := f.folder.Authority()
	if err != nil {
		t.Fatal(err)
	}
	folder, backup := membership.In(t.TempDir()), new(membership.Backup)
	backup.Authority, backup.AuthorityKey, err = authority.PEM()
	in.Host.Member, in.Credentials.AuthorityKey = true, backup.AuthorityKey
	if err := errors.Join(err, folder.Create(in.Host, in.Credentials)); err != nil {
		t.Fatal(err)
	}
	return folder, in, backup
}

func TestRestoreKeepsTheDataThatItDisplaces(t *testing.T) {
	folder, in, backup := joined(t)
	writeLog(t, folder.Data(), "newest")
	for _, c := range []struct {
		complete bool
		want     []string
	}{{false, []string{"newest"}}, {true, []string{"restored", "newest"}}} {
		err := folder.BeginRestore(in.Host, backup)
		writeLog(t, folder.Data(), "restored")
		if c.complete {
			err = errors.Join(err, folder.Commit())
		}
		err = errors.Join(err, folder.Tidy())
		if _, keyErr := folder.Authority(); err != nil || keyErr != nil || !slices.Equal(logs(folder), c.want) {
			t.Errorf("complete %t: the logs are %q, want %q; errors %v, %v", c.complete, logs(folder), c.want, err, keyErr)
		}
	}
}

func TestCopiesOutlastTheMembership(t *testing.T) {
	folder, in, _ := joined(t)
	writeLog(t, membership.Data(folder.Store()+".damaged"), "of 0.5.0")
	err := folder.Tidy()
	writeLog(t, folder.Data(), "before the join")
	in.Host.Worker = true
	kept, joinErr := folder.Rejoin(in)
	if err := errors.Join(err, joinErr, folder.Remove(), folder.Tidy()); err != nil {
		t.Fatal(err)
	}
	if want := []string{"", "of 0.5.0", "before the join"}; !slices.Equal(logs(folder), want) || kept != folder.Copies()[1] {
		t.Errorf("the logs are %q, want %q; the join names %q", logs(folder), want, kept)
	}
	for _, data := range folder.Copies() {
		if _, err := membership.Directory(data).Authority(); err == nil {
			t.Errorf("a worker has the CA key in %s", data)
		}
	}
}

// etcd touches its log at each start, also without quorum.
func TestAgeOfDataOutlastsStarts(t *testing.T) {
	data, written := membership.Data(t.TempDir()), time.Now().Add(-time.Hour).Truncate(time.Second)
	writeLog(t, data, "")
	if err := os.Chtimes(filepath.Join(data.Log(), "0.wal"), written, written); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		data.Starts()
		writeLog(t, data, "touched")
	}
	if got := data.Written(); !got.Equal(written) {
		t.Errorf("without quorum, the data is from %v, want %v", got, written)
	}
	data.HasQuorum()
	if got := data.Written(); !got.After(written) {
		t.Errorf("with quorum, the data is from %v", got)
	}
}
