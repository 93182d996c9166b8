package setup

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf16"
)

const byteOrderMark = "\uFEFF"

// daemonJSON has the settings of Docker's configuration file.
type daemonJSON map[string]json.RawMessage

func parseDaemonJSON(text string) (settings daemonJSON, _ error) {
	if err := json.Unmarshal([]byte(cmp.Or(strings.TrimSpace(decode(text)), "{}")), &settings); err != nil || settings == nil {
		return nil, errors.Join(errors.New("is not a JSON object"), err)
	}
	return settings, nil
}

// decode converts text with a byte order mark to plain UTF-8, as Docker does since version 23.
func decode(text string) string {
	for mark, order := range map[string]binary.ByteOrder{"\xff\xfe": binary.LittleEndian, "\xfe\xff": binary.BigEndian} {
		rest, is := strings.CutPrefix(text, mark)
		if !is || len(rest)%2 != 0 {
			continue
		}
		units := make([]uint16, len(rest)/2)
		for i := range units {
			units[i] = order.Uint16([]byte(rest[2*i : 2*i+2]))
		}
		return string(utf16.Decode(units))
	}
	return strings.TrimPrefix(text, byteOrderMark)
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
