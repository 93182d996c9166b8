package project

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/internal/inputfile"
)

// FileName is the file in a project's directory that says which host runs what, unless --target selects an environment.
const FileName = "compose.hosts"

// selectorLine matches a line that stands for one of the flags with which Compose selects a project.
var selectorLine = regexp.MustCompile(`^\s*project\s*:\s*(name|file|env-file|profile)(?:\s+(.*?))?\s*$`)

// File is a compose.hosts, or the file that replaces it for an environment (--target).
type File struct {
	// Target is empty for compose.hosts.
	Target, Text string
}

// Selectors holds the values of a file's selector lines. The paths are relative to the file, unless they are absolute.
type Selectors struct {
	Name                      string
	Files, EnvFiles, Profiles []string
}

// IsEmpty reports whether the file has no selector line.
func (s Selectors) IsEmpty() bool {
	return s.Name == "" && len(s.Files)+len(s.EnvFiles)+len(s.Profiles) == 0
}

// Name returns the name of the file.
func (f File) Name() string {
	if f.Target == "" {
		return FileName
	}

	return "compose." + f.Target + ".hosts"
}

// Place gives a project's services their hosts. It refuses a placement that cannot work.
func (f File) Place(model *types.Project) (*Project, error) {
	file, err := f.parse(model.Name)
	if err != nil {
		return nil, err
	}

	return newPlacement(model, file)
}

// ParseSelectors reads only the selector lines, which a command needs before it can load the project.
func (f File) ParseSelectors() (Selectors, error) {
	var selectors Selectors
	var hasDirectory bool

	for i, line := range f.splitLines() {
		hasDirectory = hasDirectory || directoryLine.MatchString(line)

		var err error
		if match := selectorLine.FindStringSubmatch(line); match != nil {
			err = selectors.add(match[1], match[2])
		} else if isMisspelt(line) { // even a command that needs no host would get the wrong files
			err = explainReservedLine(line)
		}
		if err != nil {
			return selectors, lineError(f.Name(), i+1, "%v", err)
		}
	}

	// Otherwise this environment would get the containers or the data of the checkout's other environments.
	if f.Target != "" && (selectors.Name == "" || !hasDirectory) {
		name := loader.NormalizeProjectName("shop-" + f.Target)
		return selectors, Invalidf("%s: an environment must name its project and its directory, with lines such as:\nproject: name %s\n%s",
			f.Name(), name, DirectoryLine(name))
	}

	return selectors, nil
}

// isMisspelt reports whether a line begins like a line of the project or of a service, but is not a valid one. The caller must have
// ruled out a selectorLine.
func isMisspelt(line string) bool {
	isServiceLine := optionLine.MatchString(line) && strings.Fields(line)[0] == "service"

	return reservedLine.MatchString(line) && !isServiceLine && !directoryLine.MatchString(line) && !keepImagesLine.MatchString(line)
}

// add adds the value of one selector line.
func (s *Selectors) add(kind, value string) error {
	switch {
	case value == "":
		return fmt.Errorf("project: %s needs a value", kind)
	case kind == "file":
		s.Files = append(s.Files, value)
	case kind == "env-file":
		s.EnvFiles = append(s.EnvFiles, value)
	case kind == "profile":
		s.Profiles = append(s.Profiles, splitWords(value)...)
	case s.Name != "":
		return errors.New("an earlier line names the project too")
	case value != loader.NormalizeProjectName(value):
		return fmt.Errorf("%q is not a valid project name; use lowercase letters, digits, hyphens and underscores", value)
	default:
		s.Name = value
	}

	return nil
}

// FindHostDirectory returns the directory that the file gives a project, or "".
func (f File) FindHostDirectory(projectName string) string {
	file, _ := f.parse(projectName) // a command that uses the file reports its errors

	return file.HostDirectory
}

// splitLines returns the file's lines without their comments.
func (f File) splitLines() []string {
	lines := strings.Split(f.Text, "\n")
	for i, line := range lines {
		lines[i], _, _ = strings.Cut(line, "#")
	}

	return lines
}

// formatForRecord returns the file's text as the project's record stores it. The selector lines are left out, because they need the
// project's files. The directory is written with the project's name filled in.
func (f *hostsFile) formatForRecord() string {
	lines := strings.Split(f.source.Text, "\n")
	for i, line := range f.source.splitLines() {
		if selectorLine.MatchString(line) {
			lines[i] = ""
		} else if directoryLine.MatchString(line) {
			lines[i] = "project: directory " + f.HostDirectory
		} else if optionLine.MatchString(line) { // dnet compose 0.11.0 reads the record too, and knows own-data only without a path
			lines[i] = ownDataPath.ReplaceAllString(lines[i], OptOwnData)
		}
	}

	return strings.Join(lines, "\n")
}

// FileName returns the name of the file that has placed the project.
func (f *hostsFile) FileName() string { return f.source.Name() }

func lineError(file string, line int, format string, args ...any) error {
	return Invalidf("%s:%d: %s", file, line, inputfile.Shorten(fmt.Sprintf(format, args...)))
}
