package mounted

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/util/durable"
)

// systemState is the state directory of root, and so of every login with sudo.
const systemState = "/var/lib/dnet-compose"

// MaxBlobSize bounds a blob, in bytes. The record of a hundred services takes less than a tenth of that.
const MaxBlobSize = 8 << 20

// Store scans, stages and installs the mounted files of one host, and holds that host's private state.
// It is not safe for concurrent use.
type Store struct {
	// State is the directory of the private state. Only its owner can read it.
	State string
	// Former lists the directories that may contain further lists of checksums; see readFormerLists. They are only read.
	Former []string
	// Host identifies this host, so that hosts that share a home directory keep separate state.
	Host string

	// summarized holds the trees that Scan has summarized, by their real paths. summarizedMu guards it, since scans may overlap.
	summarized   map[string]Tree
	summarizedMu sync.Mutex
	// lastList is the result of the last call of readList. lastListMu guards it.
	lastList   parsedList
	lastListMu sync.Mutex
	// staged is nil until Stage has succeeded.
	staged *staging
}

// NewStore returns the store of the user who runs this program. Root's does not depend on the environment.
func NewStore() *Store {
	host, _ := os.Hostname() // the name is only part of a key
	home, _ := os.UserHomeDir()

	parent := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(parent) { // unset, or relative, which the XDG specification says to ignore
		parent = filepath.Join("/", home, ".local", "state")
	}
	userState := filepath.Join(parent, "dnet", "compose")

	if os.Geteuid() == 0 {
		return &Store{State: systemState, Former: []string{userState}, Host: host}
	}
	return &Store{State: userState, Host: host}
}

// stateDirectories returns State and the former directories.
func (s *Store) stateDirectories() []string {
	return slices.Concat([]string{s.State}, s.Former)
}

// hostKeyIn returns the host name that keeps this host's files apart in a state directory, since hosts may share a home
// directory. It is empty for systemState, which is never shared, so that state survives a change of the host name.
func (s *Store) hostKeyIn(state string) string {
	if state == systemState {
		return ""
	}
	return s.Host
}

// projectState returns the directory of a project's private state.
func (s *Store) projectState(project string) string {
	parent := "projects"
	if host := s.hostKeyIn(s.State); host != "" {
		parent += "@" + fileName(host)
	}
	return filepath.Join(s.State, parent, fileName(project))
}

// fileName turns any text into the name of a file, by escaping it. If that name would be empty, hidden or too long, it is "=" and a
// checksum instead. Escaped text contains no "=", so different texts give different names.
func fileName(text string) string {
	const maxLength = 100

	name := url.QueryEscape(text)
	if name == "" || name[0] == '.' || len(name) > maxLength {
		return fmt.Sprintf("=%x", sha256.Sum256([]byte(text)))
	}
	return name
}

func (s *Store) blobPath(project, name string) string {
	return filepath.Join(s.projectState(project), "state", fileName(name))
}

// ReadBlob returns what WriteBlob has stored under a name, or nil. It truncates a file that is too large, so the caller sees it as damaged.
func (s *Store) ReadBlob(project, name string) ([]byte, error) {
	data, err := readBlobFile(s.blobPath(project, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// readBlobFile returns the first MaxBlobSize bytes of a file.
func readBlobFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // read only

	return io.ReadAll(io.LimitReader(file, MaxBlobSize))
}

// ReadBlobs returns the blob with a name from every project that stores one.
func (s *Store) ReadBlobs(name string) ([][]byte, error) {
	parent := filepath.Dir(s.projectState("any"))
	projects, err := os.ReadDir(parent)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	var blobs [][]byte
	for _, project := range projects {
		data, readErr := readBlobFile(filepath.Join(parent, project.Name(), "state", fileName(name)))
		if readErr == nil {
			blobs = append(blobs, data)
		} else if !errors.Is(readErr, fs.ErrNotExist) {
			err = errors.Join(err, readErr)
		}
	}

	return blobs, err
}

// WriteBlob stores private data of a project, atomically and durably. Empty data deletes the blob.
func (s *Store) WriteBlob(project, name string, data []byte) error {
	path := s.blobPath(project, name)
	if len(data) == 0 {
		if err := durable.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}

	if len(data) > MaxBlobSize {
		return fmt.Errorf("it is larger than the limit of %d MiB", MaxBlobSize>>20)
	}
	if err := durable.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return durable.WriteFile(path, data, 0o600)
}
