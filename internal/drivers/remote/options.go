package remote

import (
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin/protocol"
	"github.com/docker/libnetwork/internal/util/label"
)

// Network options that libnetwork itself implements for all drivers. They are also passed to the plugin, together with
// the plugin-specific options.
const (
	optPrefix   = protocol.LabelInterfacePrefix
	optMessages = "com.docker.network.advertise_addr_nmsgs"
	optInterval = "com.docker.network.advertise_addr_ms"
	fieldPrefix = "ContainerIfacePrefix" // the name of optPrefix in the legacy Go API
	maxStart    = 12                     // longest prefix that leaves room for a three-digit number
)

// checkNetwork validates the network options that libnetwork implements itself: the interface name prefix, and the
// number of address announcements and their interval in milliseconds. It returns the prefix, if the user set one.
func checkNetwork(n *cnm.Network) (start string, err error) {
	ours := make(map[string]string)
	for key, value := range n.Options {
		if key == optPrefix || key == optMessages || key == optInterval || strings.EqualFold(key, fieldPrefix) {
			ours[key] = value
		}
	}
	d := label.NewDecoder(ours, []string{optPrefix, fieldPrefix}, []string{optMessages}, []string{optInterval})
	start = d.String(optPrefix)
	if d.Has(optPrefix) && (len(start) > maxStart || !validLink(start)) {
		d.Refuse(optPrefix, "1 to 12 characters without blanks, '/', ':' and '%'")
	}
	d.Int(optMessages, 0, 3, 0)
	d.Int(optInterval, 100, 2000, 0)
	return start, d.Err()
}
