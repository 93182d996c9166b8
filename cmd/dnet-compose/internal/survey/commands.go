package survey

import (
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// SSHCommand returns the ssh command, to which the caller appends what to run on the host. It returns nil for this machine,
// for which h may be nil.
func (h *Facts) SSHCommand() []string {
	if h == nil || h.SSH == nil {
		return nil
	}

	// The user's ssh_config may start tmux at each login. ssh would then refuse the command, or mangle an archive.
	return append([]string{"ssh", "-T", "-o", "RemoteCommand=none"}, h.SSH...)
}

// SSHPrefix returns the start of a command line that runs a program on the host, or "" for the local host.
func (h *Facts) SSHPrefix() string { return lists.CommandLine(h.SSHCommand()...) }

// CommandOn returns a command line that runs a script on a host.
func CommandOn(h *Facts, script string) string {
	if h.SSHCommand() == nil {
		return script
	}
	return lists.CommandLine(append(h.SSHCommand(), script)...)
}

// Command returns a command line of dnet, such as "cluster rm" with a host, for the daemon that has described the
// cluster.
func (c Cluster) Command(command string, operands ...string) string {
	program := shellcmd.New("dnet").Flag("--host", c.Address).String()

	return program + " " + command + shellcmd.Line("", operands...)
}
