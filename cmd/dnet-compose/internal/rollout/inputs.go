package rollout

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/internal/cnm"
)

// Inputs has the state of the files from which a deployment is made, by path. Compose reads them again for each step,
// so an edit in between would give the hosts different versions. Giving Compose a rendered copy instead would change the
// label in which it names a container's Compose files.
type Inputs map[string]string

// ReadInputs fingerprints the files that define some services, so that checkUnchanged can detect an edit during the
// deployment.
func ReadInputs(files *composefile.Project, p *project.Project, services []string) Inputs {
	paths := slices.Clone(files.Sources)
	all := files.AllServices()

	for _, name := range services {
		paths = append(paths, all[name].LabelFiles...)
		for _, file := range all[name].EnvFiles {
			paths = append(paths, file.Path)
		}

		// One replica may mount the original, while the others get a copy.
		if p.Replicated(name) && p.HasFiles() {
			paths = append(paths, lists.Map(p.WatchedMounts(name), p.LocalPath)...)
		}
	}

	found := Inputs{}
	for _, path := range lists.SortUnique(paths) {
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
func (in Inputs) checkUnchanged() error {
	for _, path := range lists.SortedKeys(in) {
		if fingerprintInput(path) != in[path] {
			err := fmt.Errorf("%q has changed during the command; run it again, so that all hosts get one version", path)
			return cnm.E("", cnm.Conflict, err)
		}
	}

	return nil
}
