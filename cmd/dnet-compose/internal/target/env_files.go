package target

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/internal/composefile"
)

// ChooseEnvReplacement returns what takes the place of the default .env in the key env_file. That is nothing unless the
// selection's file has a line for an env file.
func (s Selection) ChooseEnvReplacement(loaded *composefile.Project) project.EnvReplacement {
	if lines, _ := s.File.ParseSelectors(); len(lines.EnvFiles) == 0 { // Select has reported an error
		return project.EnvReplacement{}
	}

	here, _ := os.Getwd() // the project has been loaded, so there is one

	return project.EnvReplacement{
		Defaults: []string{filepath.Join(loaded.WorkingDir, ".env"), filepath.Join(filepath.Dir(s.Path), ".env")},
		Own:      lists.Map(s.Options.EnvFiles, func(path string) string { return resolvePath(here, path) }),
	}
}

// FindEnvOwner returns the name of another target's file that names an env file, unless the loaded project has that env file too.
func (s Selection) FindEnvOwner(loaded *composefile.Project, path string) string {
	isIt := func(other string) bool { return isSameFile(path, other) }
	if !s.HasFile || slices.ContainsFunc(loaded.EnvFiles, isIt) {
		return ""
	}

	directory := filepath.Dir(s.Path)
	for _, name := range append([]string{""}, s.Targets...) {
		other, _ := readDirectory(Flags{Target: name}, directory) // a target that cannot be read cannot be deployed either
		lines, _ := other.File.ParseSelectors()

		if name != s.Target && slices.ContainsFunc(lines.EnvFiles, func(line string) bool { return isIt(resolvePath(directory, line)) }) {
			return other.File.Name()
		}
	}

	return ""
}

func isSameFile(one, other string) bool {
	oneInfo, oneErr := os.Stat(one)
	otherInfo, otherErr := os.Stat(other)

	return one == other || (oneErr == nil && otherErr == nil && os.SameFile(oneInfo, otherInfo))
}
