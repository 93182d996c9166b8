package deploy

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/internal/cnm"
)

// inputs has the state of the files from which a deployment is made, by path. Compose reads them again for each step,
// so an edit in between would give the hosts different versions. Giving Compose a rendered copy instead would change the
// label in which it names a container's Compose files.
type inputs map[string]string

// readInputs fingerprints the files that define some services, so that checkUnchanged can detect an edit during the
// deployment.
func (p *project) readInputs(services []string) inputs {
	paths := slices.Clone(p.Sources)
	all := p.AllServices()

	for _, name := range services {
		paths = append(paths, all[name].LabelFiles...)
		for _, file := range all[name].EnvFiles {
			paths = append(paths, file.Path)
		}

		// A local replica mounts the original, and the others get a copy.
		if p.placement.Replicated(name) && p.placement.Checkout == nil {
			paths = append(paths, p.placement.WatchedMounts(name)...)
		}
	}

	found := inputs{}
	for _, path := range sortUnique(paths) {
		found[path] = fingerprintInput(path)
	}

	return found
}

// fingerprintInput returns a text that changes when a path does: the checksum of a file, the size and time of a very
// large file, the resolved path of anything else (such as a directory), or "" if the path is missing.
func fingerprintInput(path string) string {
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}

	if !info.Mode().IsRegular() {
		target, _ := filepath.EvalSymlinks(path) // it exists
		return target
	}
	if info.Size() > inputfile.MaxSize {
		return fmt.Sprint(info.Size(), info.ModTime())
	}

	text, _ := os.ReadFile(path) // a secret may be closed to this user

	return fmt.Sprintf("%x", sha256.Sum256(text))
}

// checkUnchanged returns an error if one of the files has changed.
func (in inputs) checkUnchanged() error {
	for _, path := range slices.Sorted(maps.Keys(in)) {
		if fingerprintInput(path) != in[path] {
			err := fmt.Errorf("%q has changed during the command; run it again, so that all hosts get one version", path)
			return cnm.E("", cnm.Conflict, err)
		}
	}

	return nil
}
