package composefile

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/compose-spec/compose-go/v2/loader"

	"github.com/docker/libnetwork/cmd/internal/declaration"
)

// Identify returns the name and the absolute directory of the project that Docker Compose would load. It also works for
// projects that Load refuses, and reads no pipe; it then goes by the files that it can read. The directory is "" if
// there are no Compose files, and the name is too unless a flag or a variable gives one.
func Identify(files []string, directory string, options declaration.ComposeOptions) (name, workingDir string) {
	if directory == "" && len(files) > 0 { // the first file decides, even if it is left out below
		directory = filepath.Dir(files[0])
	}

	isUnreadable := func(path string) bool {
		_, err := os.Stat(path)
		return err != nil || declaration.IsPipe(path)
	}
	readable := slices.DeleteFunc(slices.Clone(files), isUnreadable)
	options.EnvFiles = slices.DeleteFunc(slices.Clone(options.EnvFiles), isUnreadable)

	s, err := newSources(readable, directory, options)
	if err != nil {
		return options.ProjectName, ""
	}
	if len(readable) > 0 || len(files) == 0 {
		_, err = s.find(readable) // it leaves in s what it could read
	}
	if err != nil && len(files) == 0 { // Compose may accept an .env that find has refused
		here, _ := filepath.Abs(directory)
		files = DefaultFiles(here)
	}
	if s.workingDir == "" && len(s.Files) == 0 && len(files) > 0 {
		s.workingDir = filepath.Dir(files[0])
	}

	name = cmp.Or(options.ProjectName, s.environment[consts.ComposeProjectName])
	if len(files) == 0 && len(s.Files) == 0 {
		return name, ""
	}

	workingDir, _ = filepath.Abs(s.projectDirectory()) // without a current directory, Compose fails too

	return cmp.Or(name, loader.NormalizeProjectName(s.projectName(workingDir))), workingDir
}
