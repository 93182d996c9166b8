// Command dnet-wireguard is a userspace WireGuard for kernels that have none. The daemon starts it in the host's network namespace. It
// exits once the interface exists, leaving a second process to carry the packets. That process outlives the daemon, and exits when the
// interface is deleted.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime/debug"
	"syscall"
	"time"

	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/ipc"
	"golang.zx2c4.com/wireguard/tun"

	"github.com/docker/libnetwork/internal/kernel/lowmem"
)

const (
	// carrying is the environment variable that marks the background process, which forwards the packets.
	carrying = "DNET_WIREGUARD_CARRIES"
	// report is the file descriptor on which the background process reports readiness or its error.
	report = 3
	ready  = "ready"
)

func main() {
	if len(os.Args) != 2 || os.Args[1] == "" || os.Args[1][0] == '-' {
		fmt.Fprintln(os.Stderr, "usage: dnet-wireguard INTERFACE\nIt is started by the daemon, dnetd.")
		os.Exit(2)
	}
	if os.Getenv(carrying) != "" {
		carry(os.Args[1])
		return
	}
	if err := begin(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "dnet-wireguard:", err)
		os.Exit(1)
	}
}

// begin starts the background process that forwards packets, in a session of its own, and waits until it is ready.
func begin(name string) error {
	own, err := os.Executable()
	if err != nil {
		return err
	}
	from, to, err := os.Pipe()
	if err != nil {
		return err
	}
	command := exec.Command(own, name)
	command.Dir, command.Env, command.ExtraFiles = "/", []string{carrying + "=1"}, []*os.File{to}
	command.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := errors.Join(command.Start(), to.Close()); err != nil {
		return err
	}
	said, err := io.ReadAll(from)
	switch {
	case err != nil:
		return err
	case string(said) == ready:
		return nil
	case len(said) == 0:
		return fmt.Errorf("exited immediately: %w", command.Wait())
	}
	return errors.New(string(said))
}

// carry creates the interface and forwards its packets until it is deleted.
func carry(name string) {
	debug.SetGCPercent(gcPercent)
	lowmem.Lock()
	to := os.NewFile(report, "report")
	d, err := open(name)
	if err != nil {
		_, _ = to.WriteString(err.Error())
		os.Exit(1)
	}
	_, err = to.WriteString(ready)
	if err := errors.Join(err, to.Close()); err != nil {
		d.Close()
	}
	<-d.Wait()
}

// openSocket opens the interface's control socket. It retries for 5 s, because the process of a previous interface with that name may
// still hold it.
func openSocket(name string) (file *os.File, err error) {
	const longest, pause = 5 * time.Second, 10 * time.Millisecond
	for end := time.Now().Add(longest); ; time.Sleep(pause) {
		if file, err = ipc.UAPIOpen(name); err == nil || time.Now().After(end) {
			return file, err
		}
	}
}

// open creates the WireGuard device, and serves the standard control socket (UAPI) that configures its keys and peers.
func open(name string) (*device.Device, error) {
	plain, err := tun.CreateTUN(name, device.DefaultMTU)
	if err != nil {
		return nil, fmt.Errorf("create interface %q: %w", name, err)
	}
	link, err := newLink(plain, tunnelOffloads)
	if err != nil {
		return nil, fmt.Errorf("interface %q: %w", name, err)
	}
	d, err := newDevice(link, fragmenting{newFamilies()})
	if err != nil {
		return nil, fmt.Errorf("interface %q: %w", name, err)
	}
	file, err := openSocket(name)
	if err != nil {
		d.Close()
		return nil, fmt.Errorf("open the socket of interface %q: %w", name, err)
	}
	listener, err := ipc.UAPIListen(name, file)
	if err != nil {
		d.Close()
		return nil, fmt.Errorf("open the socket of interface %q: %w", name, err)
	}
	go func() {
		<-d.Wait()
		_ = listener.Close() // closing the listener also removes the socket file
		os.Exit(0)
	}()
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				d.Close() // shut down: without the control socket, peers could no longer be removed
				return
			}
			go d.IpcHandle(client)
		}
	}()
	return d, nil
}
