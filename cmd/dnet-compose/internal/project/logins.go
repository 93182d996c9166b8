package project

import (
	"strings"

	"github.com/docker/libnetwork/cmd/internal/sshlogin"
)

// ListRemoteLogins returns the SSH logins in the text of a compose.hosts. It leaves out this machine, and the hosts that
// are reached through a Docker context or another kind of address.
func ListRemoteLogins(text string) ([]sshlogin.Target, error) {
	file, err := File{Text: text}.parse("any") // only the directory depends on the name of the project
	if err != nil {
		return nil, err
	}

	var logins []sshlogin.Target
	for _, h := range file.Hosts {
		isPlainLogin := h.Address == "" && h.Context == "" && !sshlogin.IsHere(h.Name)
		if isPlainLogin || strings.HasPrefix(h.Address, "ssh://") {
			logins = append(logins, h.login())
		}
	}
	return logins, nil
}
