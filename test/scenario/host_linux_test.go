package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/scenario/model"
)

// host is a server that is set up as the model says.
type host struct {
	model.Host
	lab    *lab
	number int
	server *testhost.Server
	api    *client.Client
	// router is nil for a host on the LAN.
	router *testhost.Machine
	// disk is nil unless the model's host has one.
	disk *testhost.Disk
	// advised lists the bridges that the host had when repeatAdvice last ran.
	advised string
}

func (h *host) String() string         { return fmt.Sprint("h", h.number) }
func (h *host) dir() string            { return h.server.Dir }
func (h *host) path(own string) string { return h.server.Machine.File(own) }
func (h *host) namespace() string      { return h.server.Machine.Namespace() }
func (h *host) socket() string         { return h.server.Socket() }

func lanAddress(host int, ipv6 bool) netip.Addr {
	if ipv6 {
		return netip.MustParseAddr(fmt.Sprint("2001:db8::", host))
	}
	return netip.AddrFrom4([4]byte{192, 0, 2, byte(host)})
}

func digit(on bool) int {
	if on {
		return 1
	}
	return 0
}

// install prepares the host's files.
func (h *host) install() (err error) {
	config := testhost.ServerConfig{
		Name: h.String(), Number: h.number, Router: h.lab.router, Bare: h.Runtime == model.NoRuntime,
		DnetFlags: "-c /var/lib/settings", DockerFlags: fmt.Sprintf("--bip %s/24 --dns %[1]s", dockerBridge),
		BootScript: fmt.Sprintf(`sysctl -qe net.bridge.bridge-nf-call-iptables=%[1]d net.bridge.bridge-nf-call-ip6tables=%[1]d \
			net.ipv4.conf.all.rp_filter=%[2]d net.ipv4.conf.default.rp_filter=%[2]d`, digit(h.BridgeNetfilter), digit(h.StrictRPFilter)),
	}
	if !config.Bare {
		config.Programs = h.lab.programs
	} else if h.Upstream {
		config.BootScript += "\nmount --bind /var/lib/etc/resolv.conf /etc/resolv.conf"
	}
	if h.server, err = testhost.Install(config); err != nil || h.Upstream {
		return err
	}
	return os.Remove(filepath.Join(h.dir(), "etc/resolv.conf"))
}

// boot powers the host on and starts its daemon.
func (h *host) boot() error {
	err := inOrder(h.mountDisk, h.server.Boot)
	if err != nil {
		return err
	}
	if h.api, err = client.New(h.socket()); err != nil {
		return err
	}
	return inOrder(h.plugIn, h.useExitNode, h.dropForward, h.start, h.startRuntime, h.followAdvice)
}

func enter(machine *testhost.Machine, script string) *exec.Cmd { return machine.Command(script) }
func shell(machine *testhost.Machine, script string) error     { return machine.Shell(script) }

func (h *host) dropForward() error {
	if !h.ForwardDrop {
		return nil
	}
	return shell(h.server.Machine, "iptables -P FORWARD DROP; ip6tables -P FORWARD DROP")
}

// followAdvice runs the commands that doctor prints for a firewall that drops forwarded packets.
func (h *host) followAdvice() error {
	if !h.ForwardDrop && h.Runtime != model.Docker { // which sets that policy itself
		return nil
	}
	findings, err := h.api.Doctor(h.lab.ctx)
	for _, f := range findings {
		if strings.Contains(f.Message, `chain "FORWARD"`) {
			err = errors.Join(err, shell(h.server.Machine, f.Fix))
		}
	}
	return err
}

// repeatAdvice follows doctor's advice again on hosts whose bridges have changed, as the manual asks. Beside Docker, the advice names
// each bridge, and the daemon opens only the chains whose policy Docker sets.
func (l *lab) repeatAdvice() error {
	return together(l.connected(), func(h *host) error {
		if !h.ForwardDrop || h.Runtime != model.Docker {
			return nil
		}
		bridges, err := enter(h.server.Machine, "ip -brief link show type bridge | cut -d ' ' -f 1").Output()
		if err != nil || string(bridges) == h.advised {
			return err
		}
		h.advised = string(bridges)
		return h.followAdvice()
	})
}

func (h *host) start() error {
	backend := "nftables"
	if h.IPTables {
		backend = "iptables"
	}
	settings := fmt.Appendf(nil, "[daemon]\nfirewallbackend = %q\ndisablefastpath = %t\n", backend, h.FullPath)
	if h.FlowCache {
		settings = append(settings, "flowcache = true\n"...)
	}
	if h.ConnectionLimit > 0 {
		settings = fmt.Appendf(settings, "conntracklimit = %d\n", h.ConnectionLimit)
	}
	if h.Runtime != model.NoRuntime {
		settings = append(settings, "[dnet]\ndockerapi = true\n"...)
	}
	if h.Runtime == model.Docker {
		settings = fmt.Appendf(settings, "plugin = \"dnet\"\ndns = %q\n", dockerBridge)
	}
	if err := os.WriteFile(filepath.Join(h.dir(), "settings"), append(settings, h.lab.moreSettings...), 0o600); err != nil {
		return err
	}
	return h.server.StartDnet(h.programs())
}

func (h *host) stop(kill bool) error {
	if kill {
		return h.server.StopDnet(syscall.SIGKILL)
	}
	return h.server.StopDnet(syscall.SIGTERM)
}

// powerOff pulls the cable first, so that other hosts see no connection close.
func (h *host) powerOff() error {
	if h.server.Machine == nil {
		return nil
	}
	err := h.cutPower()
	if h.router != nil {
		err = errors.Join(err, h.router.PowerOff())
	}
	h.api.Close()
	h.router = nil
	h.lab.closeSockets(func(s model.Source) bool { return s.Host == h.number })
	return err
}

// dnet runs a command on the host.
func (h *host) dnet(arguments ...string) error {
	h.lab.note("%s$ dnet %s", h, strings.Join(arguments, " "))
	ctx, cancel := context.WithTimeout(h.lab.ctx, kerneltest.Limit)
	defer cancel()
	command := exec.CommandContext(ctx, filepath.Join(cmp.Or(h.lab.outdated[h.number], h.lab.programs), "dnet"), arguments...)
	command.Dir, command.Env = h.lab.dir, append(os.Environ(), "DNET_HOST="+h.socket())
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: dnet %s: %w: %s", h, strings.Join(arguments, " "), errors.Join(err, ctx.Err()), out)
	}
	return nil
}

// warnings returns the last warnings and errors of the daemon's log.
func (h *host) warnings() string {
	log, _ := os.ReadFile(filepath.Join(h.dir(), "dnet.log"))
	var lines []string
	for line := range strings.Lines(string(log)) {
		if !strings.Contains(line, "INFO") && !strings.Contains(line, "forward") && !strings.Contains(line, "etcd output") {
			lines = append(lines, h.String()+": "+line)
		}
	}
	return strings.Join(lines[max(0, len(lines)-6):], "")
}
