package setup

import (
	"fmt"

	"github.com/docker/libnetwork/internal/netstate"
)

// markOption makes Docker 29 and later accept packets with a firewall mark on its bridges. It is the only way past Docker's
// nftables rules. Earlier versions refuse to start with it.
const markOption = "bridge-accept-fwmark"

// setMark makes Docker's nftables back end accept the mark of published services.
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
	case mark != "" || flagValue(s.dockerd.arguments, markOption) != "": // Docker refuses an option that is both a flag and in the file
		s.note("Docker has its own %s, which is kept: add a rule that gives that mark to packets marked %s", markOption, netstate.ServiceMarkText)
	default:
		s.settings[markOption] = fmt.Appendf(nil, "%q", netstate.ServiceMarkText)
		return true, nil
	}
	return false, nil
}

// usesNFTables reports whether Docker has that firewall back end, or will after its next start.
func (s *dockerSetup) usesNFTables() bool {
	const option = "firewall-backend"
	return s.dockerd.nftables || string(s.settings[option]) == `"nftables"` || flagValue(s.dockerd.arguments, option) == "nftables"
}
