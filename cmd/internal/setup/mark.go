package setup

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/docker/libnetwork/internal/netstate"
)

// markOption makes Docker 29 and later accept packets with a firewall mark on its bridges. It is the only way past Docker's
// nftables rules. Earlier versions refuse to start with it.
const markOption = "bridge-accept-fwmark"

// setMark makes Docker accept the mark of published services.
func (p *Plan) setMark(settings map[string]json.RawMessage, o Options) (changed bool, err error) {
	var mark string
	if raw := settings[markOption]; raw != nil {
		if err := json.Unmarshal(raw, &mark); err != nil {
			return false, fmt.Errorf("%s: %w", markOption, err)
		}
	}
	switch ours := mark == netstate.ServiceMarkText; {
	case o.Undo && ours:
		delete(settings, markOption)
		return true, nil
	case o.Undo || ours:
	case mark != "" || dockerRunsWith(o.Root, "--"+markOption): // Docker refuses an option that is both a flag and in the file
		p.note("Docker has its own %s, which is kept: with its nftables firewall backend, add a rule that gives that mark to packets marked %s",
			markOption, netstate.ServiceMarkText)
	case settings["firewall-backend"] != nil || dockerKnowsMark(o.Root):
		settings[markOption] = fmt.Appendf(nil, "%q", netstate.ServiceMarkText)
		return true, nil
	}
	return false, nil
}

// dockerRunsWith reports whether the running dockerd was given a flag.
func dockerRunsWith(root, flag string) bool {
	pid, err := os.ReadFile(filepath.Join(root, "/run/docker.pid"))
	if err != nil {
		return false
	}
	arguments, _ := os.ReadFile(filepath.Join(root, "/proc", strings.TrimSpace(string(pid)), "cmdline")) // it may have ended
	return bytes.Contains(arguments, []byte(flag))
}

// dockerKnowsMark reports whether the installed dockerd has the option. That of another root directory is not known.
func dockerKnowsMark(root string) bool {
	if filepath.Join(root, "/") != "/" {
		return false
	}
	for _, program := range []string{"dockerd", "/usr/sbin/dockerd"} {
		if help, err := exec.Command(program, "--help").Output(); err == nil {
			return bytes.Contains(help, []byte("--"+markOption))
		}
	}
	return false
}
