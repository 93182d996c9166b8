// Command dnet-wireguard makes a network interface that encrypts, and carries its packets, on kernels without
// WireGuard. The daemon starts it in the host's network namespace. It returns when the interface is there; a
// second process carries the packets until the interface is deleted, whatever becomes of the daemon.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/ipc"
	"golang.zx2c4.com/wireguard/tun"
)

const (
	// carrying, in the environment, marks the second process.
	carrying = "DNET_WIREGUARD_CARRIES"
	// report is the descriptor at which the second process says that it is ready, or why it is not.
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

// begin starts the second process, in a session of its own, and waits until it is ready.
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

// carry makes the interface and carries its packets.
func carry(name string) {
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

// openSocket waits for the end of the process that had an interface of that name before.
func openSocket(name string) (file *os.File, err error) {
	const longest, pause = 5 * time.Second, 10 * time.Millisecond
	for end := time.Now().Add(longest); ; time.Sleep(pause) {
		if file, err = ipc.UAPIOpen(name); err == nil || time.Now().After(end) {
			return file, err
		}
	}
}

// open returns the interface, which takes its keys and peers at the socket that programs for WireGuard ask.
func open(name string) (*device.Device, error) {
	plain, err := tun.CreateTUN(name, device.DefaultMTU)
	if err != nil {
		return nil, fmt.Errorf("create interface %q: %w", name, err)
	}
	link, err := newLink(plain, tunnelOffloads)
	if err != nil {
		return nil, fmt.Errorf("interface %q: %w", name, err)
	}
	d := device.NewDevice(link, fragmenting{newFamilies()}, device.NewLogger(device.LogLevelSilent, ""))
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
		_ = listener.Close() // which deletes the socket
		os.Exit(0)
	}()
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				d.Close() // nobody could delete peers any more
				return
			}
			go d.IpcHandle(client)
		}
	}()
	return d, nil
}
