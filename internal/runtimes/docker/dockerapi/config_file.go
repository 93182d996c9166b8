package dockerapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ConfigFile returns the path of daemon.json for a dockerd with the given arguments and working directory.
func ConfigFile(arguments []string, directory string) string {
	return absolute(cmp.Or(FlagValue(arguments, "config-file"), "/etc/docker/daemon.json"), directory)
}

// DecodeConfig decodes the content of daemon.json. Like dockerd, it accepts UTF-8, and UTF-16 with a byte order mark. An
// empty file leaves the settings as they are.
func DecodeConfig[T any](text []byte, settings *T) error {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), text)
	if text = bytes.TrimSpace(text); err != nil || len(text) == 0 {
		return err
	}

	return json.Unmarshal(text, settings)
}

// decodeConfigFile decodes the daemon.json of a dockerd with the given arguments and working directory. A missing file
// counts as an empty one.
func decodeConfigFile[T any](arguments []string, directory string, settings *T) error {
	path := ConfigFile(arguments, directory)
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	if err := DecodeConfig(text, settings); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}

	return nil
}
