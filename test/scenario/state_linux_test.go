package scenario

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/scenario/model"
)

// stackState prints what a host or a container may lose packets to. The last command prints the protocol counters that are not zero.
const stackState = `set +e; show() { echo "\$ $*"; "$@" 2>&1; }
show nft list ruleset
show conntrack -L -f ipv4
show conntrack -L -f ipv6
show ip -brief address
show ip neighbour
awk '$1 != group { group = $1; split($0, key); next } { for (i = 2; i <= NF; i++) if ($i) printf "%s%s=%s ", $1, key[i], $i } END { print "" }' /proc/self/net/snmp
`

// wireGuardState names the links, because all hosts share the directory with the sockets of dnet-wireguard.
const wireGuardState = `for link in $(ip -brief link | grep -o '^wg-[^ @]*'); do show wg show "$link"; done`

// state returns the rules, conntrack entries, neighbours and WireGuard peers of the hosts that are on, and of their containers.
func (l *lab) state() string {
	var text strings.Builder
	for _, h := range l.hosts {
		if h.server.Machine != nil {
			out, err := enter(h.server.Machine, stackState+wireGuardState).CombinedOutput()
			fmt.Fprintf(&text, "==== %s\n%s%s", h, out, failed(err))
		}
	}
	for _, at := range slices.SortedFunc(maps.Keys(l.servers), func(a, b model.Source) int { return strings.Compare(a.String(), b.String()) }) {
		if at.Container == "" {
			continue
		}
		var out []byte
		err := kerneltest.Do(l.servers[at].namespace, func() (err error) {
			out, err = exec.Command("sh", "-c", stackState+`show cat "$0" "$1"`, l.servers[at].hosts, l.servers[at].resolvConf).CombinedOutput()
			return err
		})
		fmt.Fprintf(&text, "==== %s\n%s%s", at, out, failed(err))
	}
	return text.String()
}

func failed(err error) string {
	if err == nil {
		return ""
	}
	return err.Error() + "\n"
}
