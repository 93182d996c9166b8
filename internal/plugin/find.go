package plugin

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// Limits on what is read from the plugin directories.
const (
	// maxName is the maximum length of a plugin name. It keeps a socket's path below the 108 bytes of sockaddr_un
	// (unix(7)) in the usual directories. If the path contains the name twice, as in NAME/NAME.sock, only a name of
	// half this length fits.
	maxName = 64
	// maxFile is the maximum size in bytes of a .spec or .json file, far more than one needs.
	maxFile = 64 << 10
	// maxEntries is the maximum number of entries read from a plugin directory.
	maxEntries = 4096
)

// checkName rejects a plugin name that is not a plain file name.
func checkName(name string) error {
	if ValidName(name) {
		return nil
	}
	return cnm.E("", cnm.Invalid, fmt.Errorf("is not a valid plugin name: want 1 to %d letters, digits, '_', '.' and '-', the first a letter or digit", maxName))
}

// ValidName reports whether a plugin can have the name: 1 to 64 letters, digits, '_', '.'
// and '-', of which the first is a letter or digit.
func ValidName(name string) bool {
	if name == "" || len(name) > maxName {
		return false
	}
	for i, r := range []byte(name) {
		letter := (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z')
		alphanumeric := letter || (r >= '0' && r <= '9')
		separator := r == '_' || r == '.' || r == '-'
		if !alphanumeric && (i == 0 || !separator) {
			return false
		}
	}
	return true
}

// sourceKind is the kind of file that a plugin's address comes from.
type sourceKind int

const (
	fromSocket sourceKind = iota // the file is the socket
	fromSpec                     // the file's only line is the address
	fromJSON                     // the file has the address and TLS settings
)

// source is the socket, .spec or .json file through which a plugin was discovered.
type source struct {
	kind sourceKind
	path string
	info fs.FileInfo
}

// same reports whether s and other refer to the same file, and that file is unmodified. It compares times as well as
// inode numbers, because a deleted file's inode number is reused.
func (s source) same(other source) bool { return s.path == other.path && sameFile(s.info, other.info) }

func sameFile(a, b fs.FileInfo) bool { return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) }

// locate finds a plugin's file, trying sockets first as Docker does. It returns NotFound if there is none.
func (r *Registry) locate(name string) (source, error) {
	var looked []string
	var candidates []source
	for _, folder := range r.options.SocketFolders {
		candidates = append(candidates,
			source{kind: fromSocket, path: filepath.Join(folder, name+".sock")},
			source{kind: fromSocket, path: filepath.Join(folder, name, name+".sock")})
	}
	for _, folder := range r.options.SpecFolders {
		candidates = append(candidates,
			source{kind: fromSpec, path: filepath.Join(folder, name+".spec")},
			source{kind: fromJSON, path: filepath.Join(folder, name+".json")})
	}
	for _, c := range candidates {
		info, err := os.Lstat(c.path)
		switch {
		case err == nil:
			c.info = info
			return c, nil
		case !errors.Is(err, fs.ErrNotExist) && !isNotFolder(err):
			return source{}, cnm.E("", cnm.Internal, err)
		}
		looked = append(looked, fmt.Sprintf("%q", c.path))
	}
	return source{}, cnm.E("", cnm.NotFound, fmt.Errorf("found none of %s; start the plugin, or choose another driver", strings.Join(looked, ", ")))
}

// isNotFolder reports whether err is ENOTDIR, as for NAME/NAME.sock where NAME is a file.
func isNotFolder(err error) bool {
	var path *fs.PathError
	return errors.As(err, &path) && notFolder(path.Err)
}

// readTrusted returns the content of a file that only root and our own user can write.
func readTrusted(path string) ([]byte, error) {
	resolved, _, err := trusted(path, 0)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(resolved)
	if err != nil {
		return nil, cnm.E("", cnm.Internal, err)
	}
	defer f.Close() //nolint:errcheck // it was only read
	content, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	switch {
	case err != nil:
		return nil, cnm.E("", cnm.Internal, err)
	case len(content) > maxFile:
		return nil, cnm.E("", cnm.Invalid, fmt.Errorf("file %q: is longer than %d bytes", path, maxFile))
	}
	return content, nil
}

// entries lists a directory, which need not exist.
func entries(folder string) ([]fs.DirEntry, error) {
	f, err := os.Open(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	found, err := f.ReadDir(maxEntries)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return found, err
}

func socketNames(folder string) ([]string, error) {
	found, err := entries(folder)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range found {
		name, isSocket := strings.CutSuffix(e.Name(), ".sock")
		isSocket = isSocket && e.Type()&fs.ModeSocket != 0
		if e.IsDir() {
			info, err := os.Lstat(filepath.Join(folder, name, name+".sock"))
			isSocket = err == nil && info.Mode()&fs.ModeSocket != 0
		}
		if isSocket && ValidName(name) {
			names = append(names, name)
		}
	}
	return names, nil
}

func specNames(folder string) ([]string, error) {
	found, err := entries(folder)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range found {
		extension := filepath.Ext(e.Name())
		name := strings.TrimSuffix(e.Name(), extension)
		if e.Type().IsRegular() && (extension == ".spec" || extension == ".json") && ValidName(name) {
			names = append(names, name)
		}
	}
	return names, nil
}
