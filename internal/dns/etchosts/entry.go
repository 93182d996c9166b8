package etchosts

import (
	"fmt"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

const opLine = "create hosts file entry"

func (e Entry) line() (string, error) {
	if !e.IP.IsValid() {
		return "", cnm.E(opLine, cnm.Invalid, fmt.Errorf("names %q: have no address", e.Names))
	}
	if e.IP.Zone() != "" {
		return "", cnm.E(opLine, cnm.Invalid, fmt.Errorf("address %q: has a zone, which resolvers read differently: give it without", e.IP))
	}
	if len(e.Names) == 0 {
		return "", cnm.E(opLine, cnm.Invalid, fmt.Errorf("address %q: has no name", e.IP))
	}
	for _, name := range e.Names {
		if err := cnm.CheckHostName(name); err != nil {
			return "", cnm.Wrap(opLine, err)
		}
	}
	return e.IP.String() + "\t" + strings.Join(e.Names, " "), nil
}
