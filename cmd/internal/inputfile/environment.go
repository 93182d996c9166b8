package inputfile

import (
	"strings"
	"unicode"
)

// Environment returns the key=value lines of a file in the format of "docker run --env-file": values are literal, and a key
// alone sets nothing. A leading "export" is allowed.
func Environment(path string) (variables []string, _ error) {
	text, err := Read(path, nil, MaxSize)
	if err != nil {
		return nil, err
	}
	number := 0
	for line := range strings.Lines(string(text)) {
		number++
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		line = strings.TrimSpace(strings.TrimPrefix(line, "export "))
		// Errors do not quote the line, which may hold a secret.
		switch key, _, given := strings.Cut(line, "="); {
		case strings.ContainsRune(line, 0):
			return nil, invalid("%s: line %d: has a NUL byte; save the file as UTF-8", path, number)
		case key == "" || strings.ContainsFunc(key, unicode.IsSpace):
			return nil, invalid("%s: line %d: want key=value, with no space in the key or before the =", path, number)
		case given:
			variables = append(variables, line)
		}
	}
	return variables, nil
}
