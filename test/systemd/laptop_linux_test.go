package systemd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// clientTarball matches the client that scripts/long has built beside the deb.
const clientTarball = "dnet-client_*_linux_*.tar"

// installClient installs the client on a laptop, and puts the servers' package into the directory bin.
const installClient = "make install-client deb"

// makeStub stands in for make on a laptop, which has no Go. It provides what scripts/long has built.
const makeStub = `#!/bin/sh -e
if [ "$1" = -C ]; then cd "$2"; shift 2; fi
for target; do
	case $target in
	install-client) mkdir -p ~/.local/bin; tar -xf /srv/dnet-client_*.tar -C ~/.local/bin --strip-components=1 --wildcards '*/dnet*' ;;
	deb) mkdir -p bin; cp /srv/*.deb bin ;;
	*) exit 2 ;;
	esac
done
`

// laptop is a user without root, on a machine outside the cluster. It has Docker's client, but no engine and no daemon.
type laptop struct {
	host *host
	user string
	// variables are added to the user's environment, as in "A=1 B=2".
	variables string
}

// newLaptop boots a machine whose user can log in to the cluster's hosts, as root unless a command names another user.
func (c *cluster) newLaptop(t *testing.T, number int) laptop {
	t.Helper()
	const noEngine = ""
	h := newHost(t, c.hosts[0].base, number, noEngine)
	h.powerOn(t)
	h.Run(t, "systemctl is-system-running --wait || { systemctl --failed; false; }")

	server := c.hosts[0]
	copyFiles(t, server.file("/opt/ssh"), h.file("/opt"))
	h.write(t, "/usr/bin/ssh", []byte(sshWrapper))
	copyFiles(t, os.Getenv("LIBNETWORK_DEB"), h.file("/srv"))
	copyFiles(t, findBesideDeb(t, clientTarball), h.file("/srv"))
	h.write(t, "/usr/bin/make", []byte(makeStub))
	h.Run(t, "chmod 755 /usr/bin/make /usr/bin/ssh")
	for _, other := range c.hosts {
		h.Run(t, "echo "+other.address+" "+other.name+" >>/etc/hosts")
	}

	l := h.addUser(t, "reader")
	l.run(t, `mkdir -m 700 .ssh; cd .ssh; umask 077; echo 'User root' >config
		echo `+shellcmd.Word(server.Run(t, "cat /etc/ssh/key"))+` >id_ed25519
		echo `+shellcmd.Word(server.Run(t, "cat /etc/ssh/ssh_known_hosts"))+` >known_hosts`)

	return l
}

// stripServers takes from the hosts what only a machine that deploys needs: Git, Compose, buildx and an SSH client.
func (c *cluster) stripServers(t *testing.T) {
	t.Helper()
	for _, h := range c.hosts {
		h.Run(t, "rm /usr/bin/git /usr/bin/ssh /usr/libexec/docker/cli-plugins/docker-{compose,buildx}")
	}
}

// findBesideDeb returns the one file in the directory of the deb that matches a pattern.
func findBesideDeb(t *testing.T, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(filepath.Dir(os.Getenv("LIBNETWORK_DEB")), pattern))
	if len(found) != 1 {
		t.Fatalf("beside the deb, %s matches %q: %v", pattern, found, err)
	}

	return found[0]
}

func (h *host) addUser(t *testing.T, name string) laptop {
	t.Helper()
	h.Run(t, "useradd --create-home "+name)

	return laptop{host: h, user: name}
}

func (l laptop) home() string { return "/home/" + l.user }

// try runs a script in the user's home directory, and returns what it prints.
func (l laptop) try(script string) (string, error) {
	asUser := "setpriv --init-groups --reuid " + l.user + " --regid " + l.user +
		" env -i HOME=" + l.home() + " PATH=" + l.home() + "/.local/bin:/usr/bin " + l.variables

	return l.host.try(asUser + " bash -ec " + shellcmd.Word("cd\n"+script))
}

// run is like try, but ends the test if the script fails.
func (l laptop) run(t *testing.T, script string) string {
	t.Helper()
	out, err := l.try(script)
	check(t, err)

	return out
}

// confirm runs a command in a directory on a terminal, answers its question with yes, and returns its output.
func (l laptop) confirm(t *testing.T, directory, command string) string {
	t.Helper()
	out := l.run(t, "cd "+directory+"; echo y | TERM=dumb script --quiet --return --command "+shellcmd.Word(command)+" /dev/null")
	t.Logf("client$ %s\n%s", strings.TrimSpace(command), out)

	return out
}
