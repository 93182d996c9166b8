package why

import (
	"regexp"

	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// Advice shown when a packet does not arrive.
const (
	adviceListContainers = "list the containers' addresses and ports: dnet ps"
	adviceEnableICC      = "re-create the network without com.docker.network.bridge.enable_icc=false"
	adviceRetry          = "retry: the container may have moved"
)

// adviseContainerSource returns advice to use one of a network's containers as the source.
func adviseContainerSource(network string) string {
	return "use a container on the network as the source (" +
		shellcmd.New("dnet ps").Flag("--filter", "network="+network).String() + " lists them)"
}

func connectCommand(network, container string) string {
	return shellcmd.Line("dnet network connect", network, container)
}

// relayedAdvice sanitizes a suggested command that came from another host, since the user may paste it into a shell. It
// accepts only the dnet subcommands "policy create", "why", "doctor" and "setup docker", with every argument safely
// quoted. It replaces anything else with generic advice.
func relayedAdvice(advice string) string {
	const (
		introduction = `([a-z ,]+: )?` // such as "to allow it: "
		command      = `dnet (policy create|why|doctor|setup docker)`
		// An argument consists of safe characters, single-quoted text, and escaped quotes or backslashes.
		argument = `([\pL\pN_.,:/@+=-]|'[^'\\]*'|\\['\\])+`
		comment  = `( # [\w /-]+)?`
	)
	harmless := regexp.MustCompile(`^` + introduction + command + `( ` + argument + `)*` + comment + `$`)

	isPlainText := diag.Plain(advice) == advice
	if advice == "" || (isPlainText && harmless.MatchString(advice)) {
		return advice
	}
	return diag.DoctorThere
}
