package hook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode"

	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/docker/libnetwork/internal/cnm"
)

// Maximum sizes in bytes of the OCI state, the bundle's config.json and the container ID. The first two are large
// because a state includes annotations, and a config.json has long lists of system calls.
const (
	largestState  = 1 << 20
	largestConfig = 8 << 20
	maxID         = 1024
)

// awaitState reads a container's OCI state, and returns a Timeout error if ctx is done first. A read of standard input
// cannot be interrupted. So after a timeout, the reading goroutine keeps running until the input ends or the process
// exits.
func awaitState(ctx context.Context, from io.Reader) (specs.State, error) {
	type result struct {
		state specs.State
		err   error
	}
	read := make(chan result, 1)
	go func() {
		state, err := readState(from)
		read <- result{state, err}
	}()
	select {
	case r := <-read:
		return r.state, r.err
	case <-ctx.Done():
		return specs.State{}, cnm.E("", cnm.Timeout, fmt.Errorf("state of the container: no end of file on the standard input: %w", ctx.Err()))
	}
}

// readState reads a container's OCI state. It validates only the ID, which all commands need.
func readState(from io.Reader) (specs.State, error) {
	var state specs.State
	text, err := io.ReadAll(io.LimitReader(from, largestState+1))
	switch {
	case err != nil:
		return state, cnm.E("read state of the container", cnm.Invalid, err)
	case len(text) > largestState:
		return state, invalid("state of the container: is larger than %d bytes", largestState)
	case len(text) == 0:
		return state, invalid("state of the container: is missing; a runtime writes it to the standard input")
	}
	if err := json.Unmarshal(text, &state); err != nil {
		return state, cnm.E("state of the container", cnm.Invalid, err)
	}
	if state.ID == "" || len(state.ID) > maxID || strings.ContainsFunc(state.ID, func(r rune) bool {
		return r == '/' || unicode.IsControl(r) || unicode.IsSpace(r)
	}) {
		return state, invalid("state of the container: id %.40q: must not be empty or contain spaces, slashes or control characters", state.ID)
	}
	return state, nil
}

// checkProcess returns an error if the OCI state has no running process. The attach command needs the process to find
// the container's network namespace.
func checkProcess(state specs.State) error {
	if state.Pid <= 0 || state.Status == specs.StateStopped {
		return invalid("state of the container: has no process (status %q, pid %d); want a createRuntime or prestart hook", state.Status, state.Pid)
	}
	return nil
}

func namespaceOf(state specs.State) string { return fmt.Sprintf("/proc/%d/ns/net", state.Pid) }

// checkNamespace returns an error if the container shares the host's network namespace. Attaching such a container
// would add links and addresses to the host itself.
func checkNamespace(state specs.State) error {
	theirs, err := os.Stat(namespaceOf(state))
	if err != nil {
		return cnm.E("", cnm.NotFound, fmt.Errorf("network namespace of process %d: %w", state.Pid, err))
	}
	ours, err := os.Stat("/proc/self/ns/net")
	if err == nil && os.SameFile(theirs, ours) {
		return invalid(`the container has no network namespace of its own; add {"type": "network"} to linux.namespaces of its bundle`)
	}
	return nil
}

// bundle holds the fields of a bundle's config.json that the hook uses.
type bundle struct {
	Root        struct{ Path string }
	Hostname    string
	Annotations map[string]string

	folder string
}

// readBundle reads config.json from the bundle directory that the state names.
func readBundle(state specs.State) (*bundle, error) {
	b := &bundle{folder: state.Bundle}
	if !filepath.IsAbs(b.folder) {
		return nil, invalid("state of the container: bundle %q: want an absolute path", b.folder)
	}
	path := filepath.Join(b.folder, "config.json")
	info, err := os.Stat(path)
	if err == nil && !info.Mode().IsRegular() {
		err = errors.New("is not a regular file")
	}
	if err != nil {
		return nil, cnm.E(fmt.Sprintf("bundle %q", path), cnm.Invalid, err)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, cnm.E("bundle", cnm.Invalid, err)
	}
	defer file.Close() //nolint:errcheck // read only
	text, err := io.ReadAll(io.LimitReader(file, largestConfig+1))
	if err == nil && len(text) > largestConfig {
		err = fmt.Errorf("is larger than %d bytes", largestConfig)
	}
	if err == nil {
		err = json.Unmarshal(text, b)
	}
	if err != nil {
		return nil, cnm.E(fmt.Sprintf("bundle %q", path), cnm.Invalid, err)
	}
	return b, nil
}

// rootfs returns the directory that becomes the container's root.
func (b *bundle) rootfs() (string, error) {
	switch {
	case b.Root.Path == "":
		return "", invalid("bundle %q: root.path is empty", b.folder)
	case filepath.IsAbs(b.Root.Path):
		return b.Root.Path, nil
	default:
		return filepath.Join(b.folder, b.Root.Path), nil
	}
}

// ownFile returns the path of a file in the bundle. The file must exist and be a regular file. Symbolic links are
// rejected, because one could make the daemon write anywhere.
func (b *bundle) ownFile(name string) (string, error) {
	path := filepath.Join(b.folder, name)
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", invalid("%q: is missing; create it as an empty file before the container, whose bundle mounts it", path)
	case err != nil:
		return "", cnm.E("", cnm.Invalid, err)
	case !info.Mode().IsRegular():
		return "", invalid("%q: is not a regular file", path)
	}
	return path, nil
}
