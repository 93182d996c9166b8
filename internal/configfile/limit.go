package configfile

import (
	"fmt"
	"strconv"
)

// Bounds of a ConntrackLimit. A lower limit would break ordinary programs, and no conntrack table is larger than the
// maximum.
const minConntrackLimit, maxConntrackLimit = 100, 1 << 30

// ConntrackLimit is the unparsed setting that limits each container's conntrack entries. A configuration file may give
// it as a number or a string.
type ConntrackLimit string

// UnmarshalText implements encoding.TextUnmarshaler by storing the text unparsed. The TOML decoder calls it for numbers
// as well as for strings.
func (l *ConntrackLimit) UnmarshalText(text []byte) error {
	*l = ConntrackLimit(text)
	return nil
}

// Parse returns the limit in the form that engine.Config expects: zero for the default, and -1 for no limit.
func (l ConntrackLimit) Parse() (int, error) {
	switch l {
	case "":
		return 0, nil
	case "0", "off":
		return -1, nil
	}
	limit, err := strconv.Atoi(string(l))
	if err != nil || limit < minConntrackLimit || limit > maxConntrackLimit {
		return 0, fmt.Errorf(`conntrack limit %q: want a number of connections from %d to %d, or "off"`, string(l), minConntrackLimit, maxConntrackLimit)
	}
	return limit, nil
}
