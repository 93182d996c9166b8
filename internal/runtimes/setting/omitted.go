package setting

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// Omitted returns the driver options, as KEY=VALUE, that an existing network has but a request to create it lacks. Overlay networks
// created through a runtime are encrypted by default, so encryption is listed only if the existing network has it off.
func Omitted(driver string, asked, existing map[string]string) (out []string) {
	plain := driver == overlay // a Go program's network is unencrypted without the option
	for _, key := range slices.Sorted(maps.Keys(existing)) {
		if driver == overlay && strings.EqualFold(key, cnm.OptEncrypted) {
			plain = false
			if on, err := strconv.ParseBool(cmp.Or(existing[key], "true")); on && err == nil {
				continue
			}
		}
		if _, given := asked[key]; !given {
			out = append(out, key+"="+existing[key])
		}
	}
	if plain {
		out = append(out, cnm.OptEncrypted+"=false")
	}
	return out
}
