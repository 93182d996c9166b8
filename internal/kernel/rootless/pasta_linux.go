package rootless

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// connectTime is how long pasta may take to set up the network.
	connectTime = 10 * time.Second
	// tapQueue is the length of the transmit queue of pasta's tap, in packets. pasta offers each connection a window of up
	// to 16 MiB, so with an MTU of 1500 one upload overflows the default queue of 1,000 packets whenever pasta waits for a
	// CPU. Debian 12's pasta does not recover from that loss. This is the most that recent kernels accept. It holds
	// the send buffers of 11 connections, at the default limit of 4 MiB each.
	tapQueue = 1<<15 - 1
)

var errNotConnected = errors.New("the namespace has no route")

// pasta is a running pasta process.
type pasta struct {
	process *os.Process
	ended   chan struct{} // closed when the process has exited
}

func findPasta() error {
	if _, err := exec.LookPath("pasta"); err != nil {
		return cnm.E("", cnm.Unavailable, errors.New("pasta is not installed, and rootless networks need it to reach the host's network: install the package passt, or run as root"))
	}
	return nil
}

// startPasta starts pasta with further arguments, which name the namespace. It then calls prepare until that succeeds.
// The calling goroutine must stay locked to its thread, because pasta is killed when the thread exits.
func startPasta(ctx context.Context, prepare func() error, arguments ...string) (*pasta, error) {
	// Stop containers from reaching the machine's loopback. By default pasta allows that, both through the gateway's
	// address and by port forwarding. Also turn off forwarding of UDP ports, because older versions of pasta scan for
	// them only once. The engine relays UDP ports itself.
	common := []string{"--config-net", "--foreground", "--quiet", "--no-map-gw", "--udp-ns", "none", "--udp-ports", "none"}
	command := exec.Command("pasta", append(common, arguments...)...)
	var said strings.Builder
	command.Stdout, command.Stderr = &said, &said
	// In a process group of its own, pasta survives a Ctrl-C that the program handles.
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	if err := command.Start(); err != nil {
		return nil, err
	}

	p := &pasta{command.Process, make(chan struct{})}
	go func() { _ = command.Wait(); close(p.ended) }()

	ctx, cancel := context.WithTimeout(ctx, connectTime)
	defer cancel()
	for err := errNotConnected; err != nil; err = prepare() {
		select {
		case <-p.ended:
			return nil, cnm.E("", cnm.Unavailable, fmt.Errorf("pasta has exited; it needs access to /dev/net/tun, and a default route: %s", strings.TrimSpace(said.String())))
		case <-ctx.Done():
			p.stop()
			return nil, cnm.E("wait for pasta", cnm.Timeout, fmt.Errorf("%w: %w", ctx.Err(), err))
		case <-time.After(5 * time.Millisecond):
		}
	}
	return p, nil
}

// stop kills pasta, and waits until it has exited.
func (p *pasta) stop() {
	_ = p.process.Kill() // it may have exited
	<-p.ended
}

// connected reports whether the network namespace of a process or thread has a route through a link other than the
// loopback. It ignores the link-local and multicast routes, which a link gets before pasta has configured it.
func connected(pid int) bool {
	for _, name := range []string{"route", "ipv6_route"} {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", pid, name)) // a kernel without IPv6 lacks the second
		for line := range strings.Lines(string(text)) {
			automatic := name == "ipv6_route" && (strings.HasPrefix(line, "fe80") || strings.HasPrefix(line, "ff"))
			if fields := strings.Fields(line); !automatic && fields[0] != "Iface" && fields[len(fields)-1] != "lo" {
				return true
			}
		}
	}
	return false
}

// lengthenTapQueue sets the queue of pasta's tap to tapQueue, in the calling thread's network namespace.
func lengthenTapQueue() error {
	links, err := net.Interfaces()
	if err != nil {
		return err
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	defer unix.Close(fd) //nolint:errcheck // the answer has been read

	for _, link := range links {
		if info, err := unix.IoctlGetEthtoolDrvinfo(fd, link.Name); err == nil && unix.ByteSliceToString(info.Driver[:]) == "tun" {
			return os.NewSyscallError("set the queue length of "+link.Name, setQueueLength(fd, link.Index, tapQueue))
		}
	}
	return errors.New("the namespace has no tap")
}

// setQueueLength sets a link's transmit queue length through a netlink socket. The ioctl and sysfs would need the machine's
// root, and dnet links no netlink library.
func setQueueLength(fd, index int, length uint32) error {
	request := struct {
		header    unix.NlMsghdr
		link      unix.IfInfomsg
		attribute unix.RtAttr
		length    uint32
	}{
		header:    unix.NlMsghdr{Type: unix.RTM_SETLINK, Flags: unix.NLM_F_REQUEST | unix.NLM_F_ACK},
		link:      unix.IfInfomsg{Index: int32(index)},
		attribute: unix.RtAttr{Type: unix.IFLA_TXQLEN, Len: unix.SizeofRtAttr + 4},
		length:    length,
	}
	request.header.Len = uint32(binary.Size(request))
	message, err := binary.Append(nil, binary.NativeEndian, request)
	if err != nil {
		return err
	}
	if _, err := unix.Write(fd, message); err != nil {
		return err
	}

	answer := make([]byte, unix.SizeofNlMsghdr+unix.SizeofNlMsgerr)
	if _, err := unix.Read(fd, answer); err != nil {
		return err
	}
	if code := int32(binary.NativeEndian.Uint32(answer[unix.SizeofNlMsghdr:])); code != 0 {
		return unix.Errno(-code)
	}
	return nil
}
