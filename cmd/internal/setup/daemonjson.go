package setup

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// daemonJSON has the settings of Docker's configuration file.
type daemonJSON map[string]json.RawMessage

func parseDaemonJSON(text string) (daemonJSON, error) {
	settings := daemonJSON{}
	if err := dockerapi.DecodeConfig([]byte(text), &settings); err != nil || settings == nil {
		return nil, errors.Join(errors.New("is not a JSON object"), err)
	}
	return settings, nil
}

// setting decodes one key of daemon.json. It returns the zero value if the key is absent.
func setting[T any](settings daemonJSON, key string) (value T, _ error) {
	if raw := settings[key]; raw != nil {
		if err := json.Unmarshal(raw, &value); err != nil {
			return value, fmt.Errorf("%s: %w", key, err)
		}
	}
	return value, nil
}

// text encodes the settings as the content of daemon.json. It returns "" if there are none.
func (d daemonJSON) text() (string, error) {
	if len(d) == 0 {
		return "", nil
	}
	var out strings.Builder
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	err := encoder.Encode(d)
	return out.String(), err
}
