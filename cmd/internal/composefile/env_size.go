package composefile

import (
	"os"
	"regexp"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/internal/inputfile"
)

var (
	// assignment matches the start of a line that sets a variable, and reference the use of one.
	assignment = regexp.MustCompile(`^\s*(?:export\s+)?([\w.-]+)\s*[=:]`)
	reference  = regexp.MustCompile(`\$\{?(\w+)`)
)

// envSizes has an upper estimate of the length of each variable of some env files.
type envSizes map[string]int

// add adds an env file, and returns an error if its variables would be too large once they are expanded. Each line can double
// the one before it, and the parser has no limit.
func (sizes envSizes) add(path string, text []byte) error {
	var name string
	var total int

	for line := range strings.Lines(string(text)) {
		size := len(line)
		for _, match := range reference.FindAllStringSubmatch(line, -1) {
			size = min(size+sizes[match[1]], 2*inputfile.MaxSize)
		}

		if match := assignment.FindStringSubmatch(line); match != nil {
			name = match[1]
			sizes[name] = 0
		} else if strings.HasPrefix(strings.TrimSpace(line), "#") {
			continue
		}
		sizes[name] += size // a line without a name continues a quoted value

		if total += size; total > inputfile.MaxSize {
			return invalid("%s: its variables expand to more than the limit of %d MiB", path, inputfile.MaxSize>>20)
		}
	}

	return nil
}

// addFile is add for a file that the loader or Compose reads later, and whose other faults they report.
func (sizes envSizes) addFile(path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil //nolint:nilerr // the file may be optional
	}

	text, err := inputfile.Read(path, nil, inputfile.MaxSize)
	if err != nil {
		return nil //nolint:nilerr // a command that needs the file reports that
	}

	return sizes.add(path, text)
}

// checkEnvFiles checks the sizes of the services' variables.
func checkEnvFiles(p *types.Project) error {
	for _, service := range p.AllServices() {
		sizes := envSizes{}
		for _, file := range service.EnvFiles {
			if file.Format == "raw" { // it is not expanded
				continue
			}
			if err := sizes.addFile(file.Path); err != nil {
				return err
			}
		}
	}

	return nil
}
