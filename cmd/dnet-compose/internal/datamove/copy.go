package datamove

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/internal/util/durable"
)

// chunkSize is how much of an archive is written or read at a time. Between hosts, each write becomes an HTTP/2 frame and
// each read a window update, so small chunks cost more CPU time than SSH's encryption.
const chunkSize = 256 << 10

// Target is the place for a copy.
type Target struct {
	Path string
	// Original describes the data on its old host.
	Original Info
}

// CheckHost returns an error if this host cannot take part in a copy.
func CheckHost(ctx context.Context) error {
	if os.Geteuid() != 0 {
		return errors.New("only root can copy data with its owners; log in as root, or as a user with passwordless sudo")
	}

	version, _ := exec.CommandContext(ctx, "tar", "--version").Output() // BusyBox's tar fails
	if !bytes.Contains(version, []byte("GNU tar")) {
		return errors.New("copying data needs GNU tar; install it")
	}

	return nil
}

// Export writes an archive of the data at a path.
func Export(ctx context.Context, path string, to io.Writer) error {
	path = mounted.Resolve(path)

	cmd := tarCommand(ctx, filepath.Dir(path), "--create", "--format=posix", "--sparse", "./"+filepath.Base(path))
	buffered := bufio.NewWriterSize(to, chunkSize)
	cmd.Stdout = buffered
	if err := runFailingOnWarning(cmd); err != nil {
		return err
	}

	return buffered.Flush()
}

// Import unpacks an archive of Export beside its target, verifies the copy, and writes it to disk.
func Import(ctx context.Context, target Target, archive io.Reader) error {
	if err := createParents(target); err != nil {
		return err
	}
	if err := Discard(target.Path); err != nil { // a killed command may have left a part
		return err
	}

	staging := stagingDirectory(target.Path)
	if err := os.Mkdir(staging, 0o700); err != nil {
		return err
	}

	if err := unpackAndVerify(ctx, staging, archive, target.Original); err != nil {
		return errors.Join(err, Discard(target.Path))
	}

	return nil
}

// unpackAndVerify extracts an archive into a staging directory, checks that the files have the names, attributes and
// sizes of the original, and flushes them to disk.
func unpackAndVerify(ctx context.Context, staging string, archive io.Reader, original Info) error {
	// With --ignore-zeros, tar reads its input to the end, so the sender's last write cannot fail.
	cmd := tarCommand(ctx, staging, "--extract", "--preserve-permissions", "--ignore-zeros")
	cmd.Stdin = chunkReader{archive}
	if err := runFailingOnWarning(cmd); err != nil {
		return err
	}

	staged, err := findStaged(staging)
	if err != nil {
		return err
	}
	copied, err := summarize(ctx, Query{Path: staged})
	if err != nil {
		return err
	}
	if copied.Listing != original.Listing {
		return errors.New("the copy differs from the original")
	}

	return runFailingOnWarning(exec.CommandContext(ctx, "sync", "-f", staging))
}

// chunkReader makes io.Copy read chunkSize bytes at a time.
type chunkReader struct{ io.Reader }

// WriteTo implements io.WriterTo.
func (r chunkReader) WriteTo(w io.Writer) (int64, error) {
	// The structs hide the methods ReadFrom and WriteTo, which would bypass the buffer.
	return io.CopyBuffer(struct{ io.Writer }{w}, struct{ io.Reader }{r.Reader}, make([]byte, chunkSize))
}

// Commit puts an imported copy into its place, which must be missing or an empty directory.
func Commit(path string) error {
	path = mounted.Resolve(path)

	staged, err := findStaged(stagingDirectory(path))
	if err != nil {
		return err
	}

	// A rename would overwrite a file.
	if existing, err := os.Lstat(path); err == nil && !existing.IsDir() {
		return fmt.Errorf("%q: %w", path, fs.ErrExist)
	}

	// The archive of a superseded copy has its mark, but this copy is about to be the live one.
	if err := removeAttribute(staged); err != nil {
		return err
	}

	// Unlike os.Rename, syscall.Rename replaces an empty directory. It still refuses one that has files.
	if err := syscall.Rename(staged, path); err != nil {
		return fmt.Errorf("%q: %w", path, err)
	}
	if err := durable.SyncParent(path); err != nil {
		return err
	}

	return Discard(path) // only the empty staging directory is left
}

// Aside says where some data is set aside.
type Aside struct {
	// To must be on the same file system as Path, and be missing or an empty directory.
	Path, To string
}

// SetAside renames the data at a path, so that a copy can take its place. It leaves an empty directory in the place of
// a directory, because Docker cannot use a volume without one.
func SetAside(aside Aside) error {
	path := mounted.Resolve(aside.Path)

	original, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if existing, err := os.Lstat(aside.To); err == nil && !existing.IsDir() { // a rename would overwrite it
		return fmt.Errorf("%q: %w", aside.To, fs.ErrExist)
	}

	if err := syscall.Rename(path, aside.To); err != nil {
		return fmt.Errorf("rename %q to %q: %w", path, aside.To, err)
	}
	_ = removeAttribute(aside.To) // the new name says as much, and the user may bring the copy back
	if original.IsDir() {
		if err := os.Mkdir(path, 0o700); err != nil {
			return err
		}
	}

	return errors.Join(durable.SyncParent(aside.To), durable.SyncParent(path))
}

// Discard removes an imported copy that has not been committed.
func Discard(path string) error { return os.RemoveAll(stagingDirectory(path)) }

// stagingDirectory returns where an imported copy waits for Commit. That is beside the target path, because a rename
// works only within one file system.
func stagingDirectory(path string) string {
	path = mounted.Resolve(path)

	return filepath.Join(filepath.Dir(path), mounted.TemporaryPrefix+"move-"+filepath.Base(path))
}

// findStaged returns the only entry of a staging directory. The archive comes from another host, which must not be able
// to make a container mount a device, or the target of a link.
func findStaged(staging string) (string, error) {
	entries, err := os.ReadDir(staging)
	if err != nil {
		return "", err
	}

	isOneFileOrDirectory := len(entries) == 1 && (entries[0].IsDir() || entries[0].Type().IsRegular())
	if !isOneFileOrDirectory {
		return "", errors.New("the data is not one file or directory")
	}

	return filepath.Join(staging, entries[0].Name()), nil
}

// createParents creates the missing directories above a target, no more open than they are on the old host.
func createParents(target Target) error {
	for _, parent := range slices.Backward(listParents(target.Path)) {
		if _, err := os.Stat(parent); err == nil {
			continue
		}
		if err := durable.MkdirAll(parent, 0o700); err != nil {
			return err
		}

		original, isKnown := target.Original.Parents[parent]
		if !isKnown { // with no attributes to copy, it stays private to root
			continue
		}
		if err := os.Chown(parent, original.UID, original.GID); err != nil {
			return err
		}
		if err := os.Chmod(parent, original.Mode.Perm()); err != nil {
			return err
		}
	}

	return nil
}

// tarCommand returns a call of tar on the standard streams. ACLs and capabilities travel as extended attributes.
func tarCommand(ctx context.Context, directory string, args ...string) *exec.Cmd {
	common := []string{
		"--file=-", "--blocking-factor=128", "--no-unquote", "--numeric-owner", "--xattrs", "--xattrs-include=*",
		// Any warning fails the copy, but times in the future and skipped sockets are harmless.
		"--warning=no-timestamp", "--warning=no-file-ignored",
	}

	cmd := exec.CommandContext(ctx, "tar", append(common, args...)...)
	cmd.Dir = directory
	cmd.Env = append(os.Environ(), "TAR_OPTIONS=") // tar would add the user's default options from it

	return cmd
}

// runFailingOnWarning runs a program, and returns the first line of its standard error as an error even if the program
// succeeds. tar only warns of an attribute that it cannot set.
func runFailingOnWarning(cmd *exec.Cmd) error {
	var stderr firstLine
	cmd.Stderr = &stderr

	err := cmd.Run()
	if message, _, _ := strings.Cut(string(stderr), "\n"); message != "" {
		return errors.New(message)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", cmd.Args[0], err)
	}

	return nil
}

// firstLine keeps what is written to it until it has a line break. On a full disk, tar prints a line for every file.
type firstLine []byte

// Write implements io.Writer.
func (l *firstLine) Write(text []byte) (int, error) {
	if !bytes.ContainsRune(*l, '\n') {
		*l = append(*l, text...)
	}

	return len(text), nil
}
