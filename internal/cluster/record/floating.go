package record

import (
	"encoding/json"
	"errors"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// DecodeHolder decodes and validates the record of a routed floating address's holder. The error is Unsupported for a
// version that this release does not read.
func DecodeHolder(value []byte) (cnm.RouteHolder, error) {
	var h cnm.RouteHolder
	err := json.Unmarshal(value, &h)
	switch {
	case h.Schema > cluster.Reads:
		err = cnm.E("", cnm.Unsupported, errors.New("a later release has written the record of its holder; upgrade this host"))
	case err != nil:
	case min(h.Timeout, h.Earlier) < 0 || max(h.Timeout, h.Earlier) > cnm.LongestRouteTimeout:
		err = errors.New("its time limit is out of range")
	default:
		return h, nil
	}
	return cnm.RouteHolder{}, err
}
