package kernel

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// wireGuardProgram is the userspace WireGuard, used if the kernel has none. It creates the link, and runs in the
	// background until the link is deleted.
	wireGuardProgram = "dnet-wireguard"
	// programKind is the kernel's link kind for a userspace WireGuard link.
	programKind = "tun"
	// programTime is the timeout for starting wireGuardProgram, long enough for a busy machine.
	programTime = 10 * time.Second
)

// findWireGuard returns the path of wireGuardProgram. It looks next to the running executable first, then in PATH.
func findWireGuard() (string, error) {
	if own, err := os.Executable(); err == nil {
		beside := filepath.Join(filepath.Dir(own), wireGuardProgram)
		if info, err := os.Stat(beside); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return beside, nil
		}
	}
	path, err := exec.LookPath(wireGuardProgram)
	if err != nil {
		return "", cnm.E("", cnm.Unsupported, choiceError{fmt.Errorf("%w, and there is no program %s beside this one or in PATH; "+
			"install either of them, or create the network without encryption, with the option encrypted=false", noFeature(FeatureWireGuard), wireGuardProgram)})
	}
	return path, nil
}

// startWireGuard starts wireGuardProgram in a namespace and returns the link that it creates.
func (a *applier) startWireGuard(in *openNamespace, name string) (made rtnl.Link, err error) {
	program, err := findWireGuard()
	if err != nil {
		return made, err
	}
	ctx, cancel := context.WithTimeout(a.ctx, programTime)
	defer cancel()
	err = in.namespace.Do(func() error {
		// The process inherits this thread's namespace.
		command := exec.CommandContext(ctx, program, name)
		command.WaitDelay = time.Second
		said, err := command.CombinedOutput()
		if err != nil {
			return errors.Join(err, errors.New(strings.TrimSpace(string(said))))
		}
		return nil
	})
	// Look for the link even if the program failed: another copy of it, started by a process that has since been
	// killed, may have created the link first.
	if there := in.conn.Execute(a.ctx, rtnl.GetLink(name, &made)); there != nil || made.Kind != programKind {
		return made, cnm.E("", cnm.Internal, fmt.Errorf("%s: %w", program, errors.Join(err, there)))
	}
	// The userspace program created this link, so it is not yet in the link group that we give our other links.
	return made, in.conn.Execute(a.ctx, rtnl.SetLinkGroup(made.Index, a.h.group))
}

// moveWireGuard creates a WireGuard link on the host and moves it into the current namespace. Its UDP socket stays in
// the host's namespace.
func (a *applier) moveWireGuard(link netstate.Link, attributes rtnl.Attributes) error {
	if err := a.lookUp([]string{link.Name}); err != nil {
		return err
	}
	if _, exists := a.known[a.key(link.Name)]; exists {
		return unix.EEXIST
	}
	host, err := a.h.space("")
	if err != nil {
		return err
	}
	defer host.release()
	var made rtnl.Link
	switch err = host.conn.Execute(a.ctx, rtnl.NewPlain(link.Name, attributes, a.h.wireGuardKind)); {
	case errors.Is(err, unix.EOPNOTSUPP):
		made, err = a.startWireGuard(host, link.Name)
	case err == nil, errors.Is(err, unix.EEXIST): // EEXIST: a killed process created the link but did not move it
		err = host.conn.Execute(a.ctx, rtnl.GetLink(link.Name, &made))
	}
	if err != nil {
		return err
	}
	if err := host.conn.Execute(a.ctx, rtnl.MoveLink(made.Index, link.Name, a.space.namespace.FD())); err != nil {
		return errors.Join(err, host.conn.Execute(context.WithoutCancel(a.ctx), rtnl.DeleteLink(made.Index)))
	}
	if err := a.space.conn.Execute(a.ctx, rtnl.GetLink(link.Name, &made)); err != nil {
		return err
	}
	made.Alias = attributes.Alias
	a.known[a.key(link.Name)] = made
	return nil
}

// kindOf returns the kind of one of our links. A TUN device counts as WireGuard.
func kindOf(link rtnl.Link) netstate.Kind {
	switch {
	case link.Kind != programKind:
		return netstate.Kind(link.Kind)
	case link.Ethernet: // the kernel reports TAP devices as "tun" too
		return netstate.Tap
	}
	return netstate.WireGuard
}

// wireGuardOf returns the WireGuard client for a namespace. All callers share one client for the host's namespace, and
// that client serialises the calls for each link.
func (h *host) wireGuardOf(namespace string) (WireGuard, error) {
	switch {
	case h.openWireGuard == nil:
		return nil, cnm.E("", cnm.Unsupported, errors.New("this program has not linked encryption: import github.com/docker/libnetwork/encryption"))
	case namespace == "":
		return h.wireGuard, nil
	}
	return h.openWireGuard(func(do func() error) error { return container{h}.within("", namespace, do) }), nil
}

// WireGuard implements Host. It returns a reader for the WireGuard links of a namespace.
func (h *host) WireGuard(namespace string) (sys.WireGuard, error) { return h.wireGuardOf(namespace) }

// Steer implements Host. It calls the "decide" callback for each peer of a WireGuard link on the host, and applies the
// returned update, such as a new endpoint, to that peer.
func (h *host) Steer(ctx context.Context, link string, decide func(netstate.PublicKey, netstate.Session) netstate.Course) error {
	links, err := h.wireGuardOf("")
	if err != nil {
		return err
	}
	return links.Steer(ctx, link, decide)
}
