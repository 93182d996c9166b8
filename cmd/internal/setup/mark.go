package setup

import (
	"fmt"

	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// markOption is the daemon.json option that makes Docker 29 and later accept packets with a given firewall mark on its
// bridges. It is the only way to get such packets past Docker's nftables rules. Earlier versions refuse to start if it
// is set.
const markOption = "bridge-accept-fwmark"

// setMark edits the "bridge-accept-fwmark" option in Docker's daemon.json. The option makes Docker's nftables backend
// accept packets to published services, which carry our firewall mark. If s.Undo is true, setMark removes the option.
func (s *dockerSetup) setMark() (changed bool, err error) {
	mark, err := setting[string](s.settings, markOption)
	if err != nil {
		return false, err
	}
	switch ours := mark == netstate.ServiceMarkText; {
	case s.Undo && ours:
		delete(s.settings, markOption)
		return true, nil
	case s.Undo || ours || !s.usesNFTables():
	case mark != "" || dockerapi.FlagValue(s.dockerd.arguments, markOption) != "": // Docker refuses to start if an option is set both by flag and in daemon.json
		s.note("Docker has its own %s, which is kept: add a rule that gives that mark to packets marked %s", markOption, netstate.ServiceMarkText)
	default:
		s.settings[markOption] = fmt.Appendf(nil, "%q", netstate.ServiceMarkText)
		return true, nil
	}
	return false, nil
}

// usesNFTables reports whether Docker uses the nftables firewall backend, or will after its next start.
func (s *dockerSetup) usesNFTables() bool {
	const option = "firewall-backend"
	return s.dockerd.nftables || string(s.settings[option]) == `"nftables"` || dockerapi.FlagValue(s.dockerd.arguments, option) == "nftables"
}
