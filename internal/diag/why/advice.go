package why

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// Advice shown when a packet does not arrive.
const (
	adviceListContainers = "list the containers' addresses and ports: dnet ps"
	adviceEnableICC      = "re-create the network without com.docker.network.bridge.enable_icc=false"
	adviceRetry          = "retry: the container may have moved"
	adviceListenIPv6     = "connect by IPv4, or configure the server to listen on :: too"
	adviceListenIPv4     = "connect by IPv6, or configure the server to listen on 0.0.0.0 too"
	adviceRefused        = "check that the server listens on that port, on all its addresses, and that no firewall rejects the connection"
	adviceDoctorOnBoth   = "run on both hosts: dnet doctor"
	adviceUnexplained    = "no check has shown a cause, and tc filters, eBPF programs and devices between the hosts are not checked; " +
		adviceDoctorOnBoth
)

// adviseContainerSource returns advice to use one of a network's containers as the source.
func adviseContainerSource(network string) string {
	return "use a container on the network as the source (" +
		shellcmd.New("dnet ps").Flag("--filter", "network="+network).String() + " lists them)"
}

func connectCommand(network, container string) string {
	return shellcmd.Line("dnet network connect", network, container)
}

// adviseOnHost returns another host's own advice, and says where to follow it.
func adviseOnHost(host, advice string) string {
	advice = relayedAdvice(advice)
	if advice == "" || advice == diag.DoctorThere || strings.Contains(advice, "dnet policy create") { // that works on any host
		return advice
	}
	return fmt.Sprintf("on host %q, %s", host, advice)
}

// relayedAdvice sanitizes a suggested command that came from another host, since the user may paste it into a shell. It
// accepts only the dnet subcommands "policy create", "why", "doctor" and "setup docker", with every argument safely
// quoted, a plain "repair", and "exec" with a few commands that only read. It replaces anything else with generic advice.
func relayedAdvice(advice string) string {
	const (
		introduction = `(accept it there; )?([a-z ,]+: )?` // such as "to allow it: "
		command      = `dnet (policy create|why|doctor|setup docker)`
		// An argument consists of safe characters, single-quoted text, and escaped quotes or backslashes.
		argument = `([\pL\pN_.,:/@+=-]|'[^'\\]*'|\\['\\])+`
		comment  = `( # [\w /-]+)?`
		fixed    = `dnet (repair|exec \w[\w.-]* -- (nft list ruleset|ip route show table all|ss -ln[tu]p))`
	)
	harmless := regexp.MustCompile(`^` + introduction + `(` + fixed + `|` + command + `( ` + argument + `)*` + comment + `)$`)

	isPlainText := diag.Plain(advice) == advice
	isFixedText := slices.Contains([]string{"", diag.FixLoopback, adviceListenIPv4, adviceListenIPv6}, advice)
	if isFixedText || (isPlainText && harmless.MatchString(advice)) {
		return advice
	}
	return diag.DoctorThere
}
