// Package datamove copies a service's data from one host to another, with its owners, modes, extended attributes, hard
// links and holes. It never changes the original, and never overwrites data. It needs root and GNU tar.
//
// A copy has three steps: [Describe] on both hosts, [Export] into [Import], and then [Commit] or [Discard].
// [SetAside] makes room for it.
package datamove

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/internal/util/fileowner"
)

// Query asks about the file or directory at an absolute path.
type Query struct {
	Path string
	// Contents has Info.Listing cover the contents of all files.
	Contents bool
}

// Info describes data on a host, or the place for it.
type Info struct {
	// IsVacant is true if the path is missing, or is an empty directory.
	IsVacant     bool
	IsMountPoint bool
	// Bytes is the disk space that the data takes.
	Bytes int64
	// Listing is a checksum of the names, types, modes, owners and sizes of all files. A copy has the same.
	Listing string
	// Stamp is a checksum that changes when any file is written.
	Stamp string
	// Modified is the time of the last change to any file. It is zero if the path is missing.
	Modified time.Time

	// Parents has the existing directories above the path.
	Parents map[string]Attributes
	// Device identifies the file system of the nearest of them, and Free is its free space in bytes.
	Device uint64
	Free   int64
}

// Attributes say who may use a directory.
type Attributes struct {
	Mode     fs.FileMode
	UID, GID int
}

// Describe returns the size and checksums of the data at a path, the attributes of the directories above it, and the
// free space there. It changes nothing. Files that vanish meanwhile are left out.
func Describe(ctx context.Context, q Query) (Info, error) {
	path := mounted.Resolve(q.Path)

	info, err := summarize(ctx, Query{Path: path, Contents: q.Contents})
	if err != nil {
		return info, err
	}

	// Import looks the parents up on another host, whose symbolic links may differ. So their paths stay unresolved.
	info.Parents = map[string]Attributes{}
	for _, parent := range listParents(q.Path) {
		if stat, err := os.Stat(parent); err == nil {
			uid, gid, _ := fileowner.Of(stat)
			info.Parents[parent] = Attributes{Mode: stat.Mode().Perm(), UID: uid, GID: gid}
		}
	}

	err = describeFileSystem(path, &info)
	return info, err
}

// listParents returns the directories above a path, the nearest first.
func listParents(path string) []string {
	var parents []string
	for path != filepath.Dir(path) {
		path = filepath.Dir(path)
		parents = append(parents, path)
	}

	return parents
}

// summarize walks the tree at q.Path, and returns an Info with IsVacant, Bytes, Listing, Stamp and Modified. It skips
// files that vanish during the walk.
func summarize(ctx context.Context, q Query) (Info, error) {
	info := Info{IsVacant: true}
	listing := sha256.New()
	stamp := sha256.New()

	addFile := func(path string) error {
		stat, err := os.Lstat(path)
		if err != nil || stat.Mode().Type() == fs.ModeSocket { // tar skips sockets, which hold no data
			return err
		}

		content, err := identifyContent(path, stat, q.Contents)
		if err != nil {
			return err
		}

		uid, gid, _ := fileowner.Of(stat)
		name := strings.TrimPrefix(path, q.Path)
		listing.Write(fmt.Appendf(nil, "%q %s %d:%d %q\n", name, stat.Mode(), uid, gid, content))
		stamp.Write(fmt.Appendln(nil, stat.Size(), stat.ModTime().UnixNano()))

		if stat.ModTime().After(info.Modified) {
			info.Modified = stat.ModTime()
		}

		info.Bytes += diskUsage(stat)
		info.IsVacant = path == q.Path && stat.IsDir() // the walk begins there, and any further entry resets it
		return ctx.Err()
	}

	err := filepath.WalkDir(q.Path, func(path string, _ fs.DirEntry, err error) error {
		if err == nil {
			err = addFile(path)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})

	info.Listing = hex.EncodeToString(listing.Sum(nil))
	info.Stamp = hex.EncodeToString(stamp.Sum(nil))

	return info, err
}

// identifyContent returns a link's target, or a regular file's size or checksum.
func identifyContent(path string, stat fs.FileInfo, withChecksum bool) (string, error) {
	switch {
	case stat.Mode().Type() == fs.ModeSymlink:
		return os.Readlink(path)
	case !stat.Mode().IsRegular():
		return "", nil
	case !withChecksum:
		return strconv.FormatInt(stat.Size(), 10), nil
	}

	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a container may have put a pipe in its place
	if err != nil {
		return "", err
	}
	defer file.Close() //nolint:errcheck // read only

	sum := sha256.New()
	_, err = io.Copy(sum, io.NewSectionReader(file, 0, stat.Size()))

	return hex.EncodeToString(sum.Sum(nil)), err
}
