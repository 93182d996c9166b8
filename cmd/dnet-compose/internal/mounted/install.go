package mounted

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/docker/libnetwork/internal/util/durable"
	"github.com/docker/libnetwork/internal/util/fileowner"
)

// TemporaryPrefix begins the names of the temporary files that dnet compose creates in a project's directory.
const TemporaryPrefix = ".dnet-compose-"

// Batch is all the changes of one command on one host.
type Batch struct {
	Project string
	// Directory is Report.Directory.
	Directory        string
	Parents, Changes []Change
}

// Send writes the contents that Stage reads for a batch.
func (b Batch) Send(to io.Writer) error {
	for _, change := range b.Changes {
		if change.Operation == Write && change.Is.Kind == File {
			if err := copyFile(to, change.From, change.Is.Size); err != nil {
				return err
			}
		}
	}
	return nil
}

// staging is a batch whose files wait in a temporary directory of the project. Each is named after the index of its change.
// All writes go through root, so no symbolic link can lead them out of the project.
type staging struct {
	Batch
	root *os.Root
	done []bool
}

func (st *staging) temporary() string { return TemporaryPrefix + "staged-" + st.Project }

func (st *staging) stagedName(i int) string { return filepath.Join(st.temporary(), strconv.Itoa(i)) }

// name returns a path relative to the project's directory. The root refuses one that is outside.
func (st *staging) name(path string) string {
	name, _ := filepath.Rel(st.Directory, path) // both are absolute
	return name
}

// Stage receives the files of a batch, and puts none of them into place. The caller must hold the project's lock, and call Close.
func (s *Store) Stage(b Batch, contents io.Reader) error {
	s.Close()
	if err := durable.MkdirAll(s.State, 0o700); err != nil { // Install would fail only in the middle of a deployment
		return err
	}
	if err := os.MkdirAll(filepath.Dir(b.Directory), 0o755); err != nil {
		return err
	}
	if err := os.Mkdir(b.Directory, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	root, err := os.OpenRoot(b.Directory)
	if err != nil {
		return err
	}
	s.staged = &staging{Batch: b, root: root, done: make([]bool, len(b.Changes))}
	if err := s.staged.receive(contents); err != nil {
		s.Close()
		return err
	}
	return nil
}

func (st *staging) receive(contents io.Reader) error {
	for _, parent := range st.Parents {
		if describe(parent.Path).Kind != Directory { // two mounts may share it
			if err := st.root.Mkdir(st.name(parent.Path), 0o700); err != nil {
				return err
			}
		}
		if err := st.setAttributes(st.name(parent.Path), parent.Is); err != nil {
			return err
		}
	}
	if !slices.ContainsFunc(st.Changes, func(c Change) bool { return c.Operation == Write }) {
		return nil
	}
	if err := st.root.RemoveAll(st.temporary()); err != nil { // a killed command has left it
		return err
	}
	if err := st.root.Mkdir(st.temporary(), 0o700); err != nil {
		return err
	}
	var files []string
	for i, change := range st.Changes {
		if change.Operation != Write || change.Is.Kind == Directory {
			continue
		}
		if err := st.create(st.stagedName(i), change, contents); err != nil {
			return fmt.Errorf("copy %q: %w", change.Path, err)
		}
		if change.Is.Kind == File {
			files = append(files, st.stagedName(i))
		}
	}
	return st.syncAll(files)
}

// create creates the project's file, link or directory under a temporary name. Only a file reads from contents.
func (st *staging) create(name string, change Change, contents io.Reader) error {
	switch change.Is.Kind {
	case Link:
		return errors.Join(st.root.Symlink(change.Is.Sum, name), st.root.Lchown(name, change.Is.UID, change.Is.GID))
	case Directory:
		return errors.Join(st.root.Mkdir(name, 0o700), st.setAttributes(name, change.Is.whileFilled()))
	}
	file, err := st.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	sum := sha256.New()
	_, err = io.CopyN(io.MultiWriter(file, sum), contents, change.Is.Size)
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	if hex.EncodeToString(sum.Sum(nil)) != change.Is.Sum {
		return errChanged(change.From)
	}
	// Web servers derive ETags from the time, which should be the same on all replicas.
	return errors.Join(st.root.Chtimes(name, time.Time{}, change.Is.Modified), st.setAttributes(name, change.Is))
}

// syncAll syncs many files at once, so that they share the file system's commits.
func (st *staging) syncAll(names []string) (err error) {
	const workers = 32
	results := make(chan error)
	for chunk := range slices.Chunk(names, workers) {
		for _, name := range chunk {
			go func() {
				file, err := st.root.Open(name)
				if err == nil {
					err = errors.Join(file.Sync(), file.Close())
				}
				results <- err
			}()
		}
		for range chunk {
			err = errors.Join(err, <-results)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// setAttributes sets the owner first, because that clears the setuid bit.
func (st *staging) setAttributes(name string, is Entry) error {
	if err := st.root.Lchown(name, is.UID, is.GID); err != nil {
		return err
	}
	return st.root.Chmod(name, is.Mode)
}

// whileFilled returns a new directory as it is until its files are in place: its owner may write to it, whatever its final mode.
func (e Entry) whileFilled() Entry {
	e.Mode |= 0o700
	return e
}

// Close removes the files that have not been installed.
func (s *Store) Close() {
	if s.staged != nil {
		_ = errors.Join(s.staged.root.RemoveAll(s.staged.temporary()), s.staged.root.Close()) // the next Stage tries again
		s.staged = nil
	}
}

// Install puts the staged files of some mounts into place. It returns when each mount's source was last replaced, by this host's
// clock. On the host of the command nothing is staged, and Install only notes the user's own changes.
func (s *Store) Install(ctx context.Context, directory string, roots []string) (replaced map[string]time.Time, err error) {
	directory = resolve(directory)
	lock, err := s.lockList(ctx, directory)
	if err != nil {
		return nil, err
	}
	defer lock.Release() //nolint:errcheck // nothing is written to it
	known, err := s.readList(directory)
	if err != nil {
		return nil, err
	}
	changed := known.restamp(roots)
	if due := s.staged.due(resolveAll(roots)); len(due) > 0 {
		// Record both the old and the new fingerprint before replacing any file. After an interruption, neither version then looks like an
		// edit made on the host.
		for _, i := range due {
			known.announce(s.staged.Changes[i])
		}
		if err := s.writeList(directory, known); err != nil {
			return nil, err
		}
		if err := s.staged.install(due); err != nil {
			return nil, err
		}
		for _, i := range due {
			known.confirm(s.staged.Changes[i])
		}
		known.restamp(roots)
		changed = true
	}
	replaced = map[string]time.Time{}
	for _, root := range roots {
		replaced[root] = known.Mounts[key(root)].Replaced
	}
	if changed {
		err = s.writeList(directory, known)
	}
	return replaced, err
}

// due returns the indexes of the changes below some roots that have not been installed.
func (st *staging) due(roots []string) (out []int) {
	for i := 0; st != nil && i < len(st.Changes); i++ {
		if !st.done[i] && belowAny(st.Changes[i].Path, roots) {
			out = append(out, i)
		}
	}
	slices.SortFunc(out, func(a, b int) int { return strings.Compare(st.Changes[a].Path, st.Changes[b].Path) })
	return out
}

func (l *list) announce(c Change) {
	r := record{Host: []string{c.Was.fingerprint()}, Source: c.Was.Source}
	if c.Operation == Write {
		r.Host = append(r.Host, c.Is.fingerprint())
	}
	if c.Operation == Write && c.Is.Kind == Directory {
		r.Host = append(r.Host, c.Is.whileFilled().fingerprint())
	}
	if c.Operation == Record {
		r.Source = c.Is.fingerprint()
	}
	l.Files[key(c.Path)] = r
}

func (l *list) confirm(c Change) {
	switch c.Operation {
	case Write:
		l.Files[key(c.Path)] = record{Host: []string{c.Is.fingerprint()}, Source: c.Is.fingerprint()}
	case Delete:
		delete(l.Files, key(c.Path))
	}
}

// restamp notes which sources have been replaced since the last call, and reports whether that has changed the list.
func (l *list) restamp(roots []string) (changed bool) {
	for _, root := range roots {
		path := resolve(root)
		entry := describe(path)
		now := stamp{Identity: identity(path, entry), Replaced: time.Now()}
		last, known := l.Mounts[key(root)]
		switch {
		case known && last.Identity == now.Identity:
			continue
		case known:
		case entry.Kind != File:
			now.Replaced = time.Time{}
		case entry.Modified.Before(now.Replaced):
			now.Replaced = entry.Modified
		}
		l.Mounts[key(root)], changed = now, true
	}
	return changed
}

// identity returns a string that changes when a mount's source is replaced. A directory is identified by its inode, because running
// containers see changes inside it, but do not see a new directory at the same path.
func identity(path string, entry Entry) string {
	switch {
	case entry.Kind == File && entry.Size <= maxComparedBytes:
		return withSum(path, entry).fingerprint()
	case entry.Kind == File:
		return fmt.Sprint(entry.Size, " bytes of ", entry.Modified.UnixNano())
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return fmt.Sprint("inode ", fileowner.Inode(info))
	}
	return ""
}

// install carries out changes, which are sorted by path. It first checks that none of the files has changed since the scan.
func (st *staging) install(due []int) error {
	due = slices.DeleteFunc(slices.Clone(due), func(i int) bool { return st.Changes[i].Operation == Record })
	for _, i := range due {
		c := st.Changes[i]
		now := withSum(c.Path, describe(c.Path))
		throughLink := c.Was.Kind == "" && resolve(filepath.Dir(c.Path)) != filepath.Dir(c.Path) // that link is replaced first
		bothDirectories := now.Kind == Directory && c.Is.Kind == Directory
		if now.fingerprint() != c.Was.fingerprint() && !bothDirectories && !throughLink {
			return errChanged(c.Path)
		}
	}
	parents := map[string]bool{}
	for _, i := range slices.Backward(due) {
		// A rename cannot replace a directory with a file or link, or the reverse, so in these cases remove the old entry first.
		if c := st.Changes[i]; c.Was.Kind != "" && (c.Operation == Delete || (c.Was.Kind == Directory) != (c.Is.Kind == Directory)) {
			if err := st.root.Remove(st.name(c.Path)); err != nil {
				return err
			}
		}
	}
	for _, i := range due {
		if err := st.put(i); err != nil {
			return err
		}
		if parent := filepath.Dir(st.Changes[i].Path); Below(parent, st.Directory) && describe(parent).Kind == Directory {
			parents[st.name(parent)] = true
		}
	}
	for _, i := range slices.Backward(due) { // only now, because a directory's mode may forbid writing
		if c := st.Changes[i]; c.Is.Kind == Directory {
			if err := st.setAttributes(st.name(c.Path), c.Is); err != nil {
				return err
			}
		}
		st.done[i] = true
	}
	return st.syncAll(slices.Collect(maps.Keys(parents)))
}

func (st *staging) put(i int) error {
	c := st.Changes[i]
	switch parent := filepath.Dir(c.Path); {
	case c.Operation == Delete:
		return nil
	case resolve(parent) != parent:
		return errChanged(parent)
	case c.Is.Kind == Directory && describe(c.Path).Kind == Directory:
		return nil
	case c.Is.Kind == Directory:
		return st.putFromBeside(i)
	}
	err := st.root.Rename(st.stagedName(i), st.name(c.Path))
	if errors.Is(err, syscall.EXDEV) { // the mount is on another file system than the project's directory
		return st.putFromBeside(i)
	}
	return err
}

// putFromBeside creates a file in its own directory, and renames it into place. So it never has its name without its content,
// owner and mode.
func (st *staging) putFromBeside(i int) error {
	c := st.Changes[i]
	name := filepath.Join(filepath.Dir(st.name(c.Path)), TemporaryPrefix+"new")
	if err := st.root.RemoveAll(name); err != nil { // a killed command has left it
		return err
	}
	var contents io.Reader
	var toSync []string
	if c.Is.Kind == File {
		staged, err := st.root.Open(st.stagedName(i))
		if err != nil {
			return err
		}
		defer staged.Close() //nolint:errcheck // read only
		contents, toSync = staged, []string{name}
	}
	err := st.create(name, c, contents)
	if err == nil {
		err = st.syncAll(toSync)
	}
	if err == nil {
		err = st.root.Rename(name, st.name(c.Path))
	}
	if err != nil {
		return errors.Join(fmt.Errorf("copy %q: %w", c.Path, err), st.root.RemoveAll(name))
	}
	return nil
}
