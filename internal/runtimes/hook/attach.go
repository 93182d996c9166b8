package hook

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// These labels are set on the sandboxes that the "attach" command creates.
const (
	// labelAttempt holds a random value that identifies the run of the attach command that created the sandbox.
	labelAttempt = "oci.attempt"
	// labelPID and labelStart identify the container's init process; see process.Process.
	labelPID   = "oci.pid"
	labelStart = "oci.start"
	// labelBundle holds the path of the container's bundle. The path tells two containers apart if different runtimes
	// gave them the same ID.
	labelBundle = "oci.bundle"
)

// listFlag is the flag for a setting. Repeating it builds a list.
type listFlag struct {
	to      map[string]string
	setting setting
}

// Set implements flag.Value. It stores the value, appending to any earlier one if the setting is a list.
func (l listFlag) Set(text string) error {
	before, again := l.to[l.setting.name]
	switch {
	case !again:
		l.to[l.setting.name] = text
	case l.setting.separator == "":
		return errors.New("is given twice")
	default:
		l.to[l.setting.name] = before + l.setting.separator + text
	}
	return nil
}

// String implements flag.Value. It returns "", so that the help text shows no default.
func (l listFlag) String() string { return "" }

func runAttach(ctx context.Context, o Options, arguments []string) error {
	var c common
	flags := flag.NewFlagSet("attach", flag.ContinueOnError)
	c.bind(o, flags)
	noAnnotations := flags.Bool("no-annotations", false, "ignore the container's annotations")
	given := make(map[string]string)
	for _, s := range settings() {
		usage := s.usage + "; annotation " + prefix + s.name
		if s.separator != "" {
			usage += ", separated by \"" + s.separator + "\""
		}
		flags.Var(listFlag{given, s}, s.name, usage)
	}
	if err := c.parse(o, flags, arguments); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	state, err := awaitState(ctx, o.Stdin)
	if err != nil {
		return cnm.Wrap("attach", err)
	}
	op := fmt.Sprintf("attach container %q", state.ID)
	a, err := prepare(state, given, *noAnnotations)
	if err != nil {
		return cnm.Wrap(op, err)
	}
	daemon, err := c.daemon()
	if err != nil {
		return cnm.Wrap(op, err)
	}
	defer daemon.Close()
	a.daemon = daemon
	if strings.HasPrefix(daemon.Address(), "unix:") {
		// Tie the sandbox to the container's process, so that the daemon deletes it even if the runtime never runs
		// detach. This works only over a Unix socket: over TCP, the daemon cannot know which machine a PID belongs to.
		a.request.sandbox.Lifetime, a.request.sandbox.OwnerPID = httpapi.LifetimeProcess, state.Pid
	}
	return cnm.Wrap(op, a.do(ctx))
}

// attachment is one attempt to attach a container.
type attachment struct {
	daemon  *client.Client
	state   specs.State
	bundle  *bundle
	request *request
	// attempt is a random value that identifies this run of the attach command. It is stored in the sandbox under the
	// label labelAttempt.
	attempt string
	// start is the start time of the container's process (see process.Process), or empty if it is unknown.
	start string
}

// startOf returns a process's start time, or "" if it is unknown. It returns NotFound if the process does not exist.
func startOf(pid int) (string, error) {
	p, err := process.Open(pid)
	switch {
	case err == nil:
		return strconv.FormatUint(p.Start, 10), p.Close()
	case errors.Is(err, cnm.NotFound):
		return "", err
	default:
		return "", nil
	}
}

// checkLife returns an error if the container's process has exited. In that case its PID may have been reused, and the
// network namespace found through that PID may belong to another process.
func (a *attachment) checkLife() error {
	start, err := startOf(a.state.Pid)
	if err == nil && start != a.start {
		err = cnm.E("", cnm.NotFound, errors.New("its PID now belongs to another process"))
	}
	return cnm.Wrap("the container has exited", err)
}

// prepare validates the container's state, bundle and settings without changing anything, and returns the attachment to
// make.
func prepare(state specs.State, flags map[string]string, noAnnotations bool) (*attachment, error) {
	if err := checkProcess(state); err != nil {
		return nil, err
	}
	b, err := readBundle(state)
	if err != nil {
		return nil, err
	}
	annotations := state.Annotations
	if len(annotations) == 0 {
		annotations = b.Annotations // some runtimes omit the annotations from the OCI state, so use the bundle's
	}
	if noAnnotations {
		annotations = nil
	}
	w, err := parseRequest(annotations, flags)
	if err != nil {
		return nil, err
	}
	a := &attachment{state: state, bundle: b, request: w, attempt: rand.Text()}
	if a.start, err = startOf(state.Pid); err != nil {
		return nil, err
	}
	if err := checkNamespace(state); err != nil {
		return nil, err
	}
	return a, a.completeSandbox()
}

// completeSandbox fills in the sandbox request from the OCI state and the bundle.
func (a *attachment) completeSandbox() (err error) {
	sandbox := &a.request.sandbox
	sandbox.ContainerID, sandbox.UseExternalKey = a.state.ID, true
	sandbox.HostName = cmp.Or(sandbox.HostName, a.bundle.Hostname)
	sandbox.Labels = map[string]any{labelAttempt: a.attempt, labelPID: strconv.Itoa(a.state.Pid), labelBundle: a.state.Bundle}
	if a.start != "" {
		sandbox.Labels[labelStart] = a.start
	}
	if a.request.files != filesBundle {
		return nil
	}
	if sandbox.ResolvConfPath, err = a.bundle.ownFile("resolv.conf"); err != nil {
		return err
	}
	sandbox.HostsPath, err = a.bundle.ownFile("hosts")
	return err
}

// do creates the sandbox, connects it to its networks, and rolls back on failure. It assigns the container's network
// namespace to the sandbox only after connecting, so that the daemon configures all networks in the kernel at once.
func (a *attachment) do(ctx context.Context) error {
	id, err := a.createSandbox(ctx)
	if err != nil {
		return a.rollBack(ctx, id, err)
	}
	for _, n := range a.request.networks {
		n.connect.Container = id
		if _, err := a.daemon.Connect(ctx, n.network, n.connect); err != nil {
			return a.rollBack(ctx, id, cnm.Wrap(fmt.Sprintf("connect to network %q", n.network), err))
		}
	}
	if _, err := a.daemon.SetSandboxKey(ctx, id, namespaceOf(a.state)); err != nil {
		return a.rollBack(ctx, id, err)
	}
	if err := a.checkLife(); err != nil {
		return a.rollBack(ctx, id, err)
	}
	if err := a.copyFiles(ctx, id); err != nil {
		return a.rollBack(ctx, id, err)
	}
	return nil
}

// createSandbox creates the container's sandbox. If one exists under the same container ID and its process has exited,
// the runtime has restarted the container, so the old sandbox is replaced.
func (a *attachment) createSandbox(ctx context.Context) (string, error) {
	id, err := a.daemon.CreateSandbox(ctx, a.request.sandbox)
	if !errors.Is(err, cnm.Exists) {
		return id, err
	}
	old, findErr := a.daemon.Sandbox(ctx, a.state.ID)
	if findErr != nil || !isLeft(old) {
		return "", err
	}
	if err := a.daemon.DeleteSandbox(ctx, old.ID, true); err != nil && !errors.Is(err, cnm.NotFound) {
		return "", err
	}
	return a.daemon.CreateSandbox(ctx, a.request.sandbox)
}

// isLeft reports whether the sandbox is a leftover: the attach command created it, and the container's process has
// since exited.
func isLeft(sb httpapi.Sandbox) bool {
	text, _ := sb.Labels[labelPID].(string)
	pid, err := strconv.Atoi(text)
	if err != nil || !attached(sb) {
		return false
	}
	p, err := process.Open(pid)
	if err != nil {
		return errors.Is(err, cnm.NotFound)
	}
	defer p.Close() //nolint:errcheck // nothing was written
	start, known := sb.Labels[labelStart].(string)
	return known && start != strconv.FormatUint(p.Start, 10)
}

// attached reports whether the sandbox was created by the hook's attach command.
func attached(sb httpapi.Sandbox) bool {
	_, ours := sb.Labels[labelAttempt]
	return ours
}

// rollBack deletes the sandbox after the "attach" command has failed with the error in the "cause" parameter. It
// returns that error, combined with any error from the deletion. The id is empty if the daemon's reply was lost;
// rollBack then finds the sandbox by its container ID.
func (a *attachment) rollBack(ctx context.Context, id string, cause error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), takeBackTime)
	defer cancel()
	if id == "" {
		kind := cnm.KindOf(cause)
		if kind != cnm.Timeout && kind != cnm.Unavailable && kind != cnm.Internal {
			return cause // the daemon refused, so nothing was created
		}
		sb, err := a.daemon.Sandbox(ctx, a.state.ID)
		if err != nil || sb.Labels[labelAttempt] != a.attempt {
			return cause
		}
		id = sb.ID
	}
	if err := a.daemon.DeleteSandbox(ctx, id, true); err != nil && !errors.Is(err, cnm.NotFound) {
		return cnm.E("", cnm.KindOf(cause), fmt.Errorf("%w; rollback failed: %w", cause, err))
	}
	return cause
}

// detach deletes the sandbox that the "attach" command created for a container, if there is one.
//
// A sandbox with the same container ID but another bundle path belongs to a different container, and is kept. detach
// sees such a sandbox when "attach" failed because the ID was in use, and the runtime runs "detach" anyway.
func detach(ctx context.Context, daemon *client.Client, state specs.State) error {
	all, err := daemon.Sandboxes(ctx, client.SandboxFilter{ContainerID: state.ID})
	if err != nil {
		return err
	}
	for _, sb := range all {
		if !attached(sb) {
			return cnm.E("", cnm.Forbidden, fmt.Errorf("its sandbox was not created by attach; delete it with: %s", shellcmd.Line("dnet container rm", state.ID)))
		}
		if bundle, known := sb.Labels[labelBundle].(string); known && !sameBundle(bundle, state.Bundle) {
			continue
		}
		if err := daemon.DeleteSandbox(ctx, sb.ID, true); err != nil && !errors.Is(err, cnm.NotFound) {
			return err
		}
	}
	return nil
}

// sameBundle reports whether two paths refer to the same OCI bundle directory. The directory need not exist any more.
// If the "given" parameter is empty, the result is always true.
func sameBundle(recorded, given string) bool {
	if given == "" || filepath.Clean(recorded) == filepath.Clean(given) {
		return true
	}
	one, oneErr := os.Stat(recorded)
	other, otherErr := os.Stat(given)
	return oneErr == nil && otherErr == nil && os.SameFile(one, other)
}
