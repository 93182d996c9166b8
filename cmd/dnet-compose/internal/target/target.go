// Package target finds a command's compose.hosts, or the file of its target, and combines that file's selector lines with the
// flags and variables that select a Compose project.
package target

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/consts"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/internal/composefile"
	"github.com/docker/libnetwork/cmd/internal/declaration"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/internal/cnm"
)

// Variable names the target of the commands that lack --target.
const Variable = "DNET_TARGET"

// envFilesVariable stands for Compose's flag --env-file.
const envFilesVariable = "COMPOSE_ENV_FILES"

// validName matches the name of a target.
var validName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]*$`)

// Flags are the flags that select a project.
type Flags struct {
	Target, Directory string
	Files             []string
	Options           declaration.ComposeOptions
}

// Selection is the project that a command means.
type Selection struct {
	// Flags has the user's flags, and the lines that no flag replaces.
	Flags
	// File is the compose.hosts or the target's file, and Path is where it is. Without HasFile, it is missing there.
	File    project.File
	Path    string
	HasFile bool
	// Targets lists the targets that have a file in that directory.
	Targets []string

	// UsedLines has the selector lines that no flag has replaced.
	UsedLines project.Selectors
	// ignored lists the variables of .env that do not count, although no line or flag replaces them.
	ignored []string
}

// Select returns the selection of a command. A missing compose.hosts is no error, but a missing target is. After an error,
// the result still says which files exist.
func Select(flags Flags) (Selection, error) {
	flags.Target = cmp.Or(flags.Target, os.Getenv(Variable))
	if flags.Target != "" && !validName.MatchString(flags.Target) {
		return Selection{Flags: flags}, project.Invalidf("environment %q: want a name such as staging, for the file compose.staging.hosts", flags.Target)
	}

	s, err := readDirectory(flags, findDirectory(flags))
	if err != nil {
		return s, err
	}
	if !s.HasFile && s.Target != "" {
		return s, s.ExplainMissingFile()
	}

	if s.Options.ProjectName == "" && os.Getenv(consts.ComposeProjectName) == "" {
		s.Options.ProjectName = findInheritedName(s.Path)
	}

	lines, err := s.File.ParseSelectors()
	if err != nil || lines.IsEmpty() {
		return s, err
	}

	s.useLines(lines)
	if err := s.checkVariables(); err != nil {
		return s, err
	}
	s.ignoreDevelopment()

	return s, nil
}

// readDirectory returns a selection with the files of one directory, whose lines it has not applied yet.
func readDirectory(flags Flags, directory string) (Selection, error) {
	s := Selection{Flags: flags, File: project.File{Target: flags.Target}, Targets: listTargets(directory)}
	s.Path = filepath.Join(directory, s.File.Name())

	text, err := inputfile.Read(s.Path, nil, inputfile.MaxSize)
	if errors.Is(err, cnm.NotFound) {
		return s, nil
	}

	s.HasFile = true
	s.File.Text = string(text)

	return s, err
}

// findDirectory returns the absolute directory of a command's compose.hosts. That is the project's directory, unless the
// nearest such file selects the project itself. Its Compose files may then be elsewhere, and have any name.
func findDirectory(flags Flags) string {
	if flags.Directory != "" {
		directory, _ := filepath.Abs(flags.Directory) // without a current directory, loading the project fails too
		return directory
	}

	nearest := findNearest()
	found, _ := readDirectory(flags, nearest) // Select reports the errors of the file that it uses
	lines, _ := found.File.ParseSelectors()

	namesFiles := len(flags.Files) > 0 || os.Getenv(consts.ComposeFilePath) != ""
	if !lines.IsEmpty() && !namesFiles {
		return nearest
	}

	_, ofProject := composefile.Identify(flags.Files, "", flags.Options)
	if ofProject == "" || (!lines.IsEmpty() && !hasHostsFiles(ofProject)) {
		return nearest
	}

	return ofProject
}

// findNearest returns the current directory or the nearest above it that has a compose.hosts, a target's file or a default
// Compose file. Without any, it returns the current directory.
func findNearest() string {
	here, _ := os.Getwd() // without it, loading the project fails too

	var ofCompose string
	if files := composefile.DefaultFiles(here); len(files) > 0 {
		ofCompose = filepath.Dir(files[0])
	}

	for directory := here; ; directory = filepath.Dir(directory) {
		if directory == ofCompose || hasHostsFiles(directory) {
			return directory
		}
		if directory == filepath.Dir(directory) {
			return here
		}
	}
}

func hasHostsFiles(directory string) bool {
	_, err := os.Stat(filepath.Join(directory, project.FileName))

	return err == nil || len(listTargets(directory)) > 0
}

// listTargets returns the targets that have a file in a directory, in order.
func listTargets(directory string) []string {
	entries, _ := os.ReadDir(directory) // a directory that cannot be listed shows no targets

	var targets []string
	for _, entry := range entries {
		name := strings.TrimSuffix(strings.TrimPrefix(entry.Name(), "compose."), ".hosts")
		if validName.MatchString(name) && entry.Name() == (project.File{Target: name}).Name() {
			targets = append(targets, name)
		}
	}

	return targets
}

// ExplainMissingFile returns the error for a selection without HasFile.
func (s Selection) ExplainMissingFile() error {
	problem := fmt.Sprintf("directory %q has no %s", filepath.Dir(s.Path), s.File.Name())
	if len(s.Targets) == 0 {
		return cnm.E("", cnm.NotFound, fmt.Errorf("%s; go to the project, or check --target and %s", problem, Variable))
	}

	return cnm.E("", cnm.NotFound, fmt.Errorf("%s; choose an environment with --target or %s: %s", problem, Variable, strings.Join(s.Targets, ", ")))
}

// LacksTarget reports whether the command has no target, although its directory has only the files of targets.
func (s Selection) LacksTarget() bool { return !s.HasFile && len(s.Targets) > 0 }

// useLines gives each flag that the user has left out the values of its lines.
func (s *Selection) useLines(lines project.Selectors) {
	resolve := func(paths []string) []string {
		return lists.Map(paths, func(path string) string { return resolvePath(filepath.Dir(s.Path), path) })
	}

	if s.Options.ProjectName == "" {
		s.UsedLines.Name = lines.Name
		s.Options.ProjectName = lines.Name
	}
	if len(s.Files) == 0 {
		s.UsedLines.Files = resolve(lines.Files)
		s.Files = s.UsedLines.Files
	}
	if len(s.Options.EnvFiles) == 0 {
		s.UsedLines.EnvFiles = resolve(lines.EnvFiles)
		s.Options.EnvFiles = s.UsedLines.EnvFiles
	}
	if len(s.Options.Profiles) == 0 {
		s.UsedLines.Profiles = lines.Profiles
		s.Options.Profiles = lines.Profiles
	}
}

func resolvePath(directory, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}

	return filepath.Join(directory, path)
}

// checkVariables refuses an exported variable that says something else than the lines in use. Either could be meant.
func (s *Selection) checkVariables() error {
	here, _ := os.Getwd() // without it, loading the project fails too
	splitPaths := func(variable, separator string) []string {
		return lists.Map(splitVariable(variable, separator), func(path string) string { return resolvePath(here, path) })
	}

	separator := cmp.Or(os.Getenv(consts.ComposePathSeparator), string(os.PathListSeparator))
	files := slices.DeleteFunc(splitPaths(consts.ComposeFilePath, separator), func(path string) bool {
		return filepath.Base(path) == composefile.ListedName // the saved override
	})

	var err error
	check := func(variable, kind, flag string, exported, lines []string) {
		if len(exported) > 0 && len(lines) > 0 && !slices.Equal(exported, lines) {
			err = errors.Join(err, project.Invalidf("%s contradicts \"project: %s\" in %s; unset the variable, or replace the line with: %s",
				variable, kind, s.File.Name(), lists.CommandLine(lists.FlatMap(exported, func(value string) []string { return []string{flag, value} })...)))
		}
	}

	check(consts.ComposeProjectName, "name", "--project-name", splitVariable(consts.ComposeProjectName, ","), strings.Fields(s.UsedLines.Name))
	check(consts.ComposeFilePath, "file", "--file", files, s.UsedLines.Files)
	check(envFilesVariable, "env-file", "--env-file", splitPaths(envFilesVariable, ","), s.UsedLines.EnvFiles)
	check(consts.ComposeProfiles, "profile", "--profile", lists.SortUnique(splitVariable(consts.ComposeProfiles, ",")), lists.SortUnique(s.UsedLines.Profiles))

	return err
}

// splitVariable returns the values in an exported variable.
func splitVariable(name, separator string) []string {
	values := lists.Map(strings.Split(os.Getenv(name), separator), strings.TrimSpace)

	return slices.DeleteFunc(values, func(value string) bool { return value == "" })
}

// ignoreDevelopment keeps the default .env from choosing files and profiles. On a laptop, it is for development.
func (s *Selection) ignoreDevelopment() {
	if s.NamesEnvFiles() {
		return
	}

	defaults := composefile.DefaultFiles(filepath.Dir(s.Path))
	if len(s.Files) == 0 && os.Getenv(consts.ComposeFilePath) == "" && len(defaults) > 0 {
		s.Files = defaults
		s.ignored = append(s.ignored, consts.ComposeFilePath)
	}
	if len(s.Options.Profiles) == 0 && os.Getenv(consts.ComposeProfiles) == "" {
		s.Options.Profiles = []string{""} // with any value, the flag replaces the variable
		s.ignored = append(s.ignored, consts.ComposeProfiles)
	}
}

// NamesEnvFiles reports whether a flag, a line or a variable replaces the default .env.
func (s Selection) NamesEnvFiles() bool {
	return len(s.Options.EnvFiles) > 0 || os.Getenv(envFilesVariable) != ""
}

// NamesFiles reports whether a flag, a line or a variable has chosen the Compose files of a loaded project.
func (s Selection) NamesFiles(loaded *composefile.Project) bool {
	return !slices.Contains(s.ignored, consts.ComposeFilePath) && len(s.Files)+len(loaded.Listed) > 0
}

// ListIgnored returns the variables that the default .env of a loaded project sets in vain.
func (s Selection) ListIgnored(loaded *composefile.Project) []string {
	return lists.Filter(s.ignored, func(name string) bool { return loaded.Environment[name] != "" })
}
