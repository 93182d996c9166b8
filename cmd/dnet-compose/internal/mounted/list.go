package mounted

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/docker/libnetwork/internal/kernel/filelock"
	"github.com/docker/libnetwork/internal/util/durable"
)

// listVersion is the format of the list of checksums.
const listVersion = 1

// Store scans, stages and installs the mounted files of one host. It is not safe for concurrent use.
type Store struct {
	// State is the directory of the lists of checksums.
	State string
	// Host identifies this host, so that hosts that share a home directory keep separate lists.
	Host string

	// staged is nil until Stage has succeeded.
	staged *staging
}

// NewStore returns the store of the user who runs this program.
func NewStore() *Store {
	state := os.Getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(state) {
		home, _ := os.UserHomeDir() // without one, only root can write the list
		state = filepath.Join("/", home, ".local", "state")
	}
	host, _ := os.Hostname() // the name is only part of a key
	return &Store{State: filepath.Join(state, "dnet", "compose"), Host: host}
}

// list is what a host remembers about one project directory.
type list struct {
	Version int `json:"version"`
	// Files and Mounts are indexed by key(path).
	Files  map[string]record `json:"files"`
	Mounts map[string]stamp  `json:"mounts"`
}

// record is a file that dnet has written, or found equal to the project's.
type record struct {
	// Host has the fingerprint of the host's file. While the file is being replaced, it has the old and the new one.
	Host []string `json:"host"`
	// Source is the fingerprint of the project's file.
	Source string `json:"source"`
}

// stamp says when the source of a mount was last replaced. A container that has started earlier still has the old one.
type stamp struct {
	Identity string    `json:"identity"`
	Replaced time.Time `json:"replaced,omitzero"`
}

// key quotes a path, because JSON cannot hold every file name.
func key(path string) string { return strconv.QuoteToASCII(path) }

func (s *Store) listPath(directory string) string {
	sum := sha256.Sum256([]byte(s.Host + "\x00" + directory))
	return filepath.Join(s.State, fmt.Sprintf("%x.json", sum[:16]))
}

func (s *Store) readList(directory string) (*list, error) {
	path := s.listPath(directory)
	out := &list{Version: listVersion}
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, out)
	}
	if err == nil && out.Version != listVersion {
		err = fmt.Errorf("has the format %d of another release", out.Version)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list of checksums %q: %w; if you delete it, files that differ from the project's stay as they are", path, err)
	}
	if out.Files == nil {
		out.Files = map[string]record{}
	}
	if out.Mounts == nil {
		out.Mounts = map[string]stamp{}
	}
	return out, nil
}

func (s *Store) writeList(directory string, l *list) error {
	text, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return durable.WriteFile(s.listPath(directory), text, 0o600)
}

// lockList keeps two projects in one directory from changing its list at once.
func (s *Store) lockList(ctx context.Context, directory string) (*filelock.Lock, error) {
	if err := durable.MkdirAll(s.State, 0o700); err != nil {
		return nil, err
	}
	return filelock.Acquire(ctx, s.listPath(directory)+".lock")
}
