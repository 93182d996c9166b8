package vm

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/docker/libnetwork/internal/kernel/filelock"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/guest/job"
)

// wanted are the modules that the guest's kernel does not load when they are needed: what
// the tests ask for by sockets and ciphers, whose aliases it does not know.
func wanted() []string {
	return []string{
		"nf_conntrack_netlink", "veth", "bridge", "br_netfilter", "dummy", "ipvlan", "macvlan", "8021q", "ifb", "tun",
		"sch_tbf", "sch_netem", "sch_ingress", "cls_u32", "act_mirred", "nf_tables", "nft_chain_nat", "xfrm_user",
		// The kernel would load these itself, but it replays a whole nftables transaction for each.
		"nft_ct", "nft_nat", "nft_masq", "nft_limit", "nft_log", "nfnetlink_log", "nft_fib_inet", "nft_reject_inet", "nft_meta_bridge",
		"nft_reject_bridge", "nft_queue",
	}
}

// The guest has two network cards of each of these models, without drivers until a test loads them.
func cards() []string { return []string{"virtio-net-pci", "e1000"} }

// wires connects each pair of cards, in a network namespace of the emulator's own, and then runs the emulator. A virtio
// card has offloads only on a TAP device.
const wires = `sysctl -qew net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0 net.ipv6.conf.default.disable_ipv6=1
for wire in 0 1; do
	ip link add wire$wire up type bridge
	for end in 0 1; do ip tuntap add tap$wire$end mode tap vnet_hdr; ip link set tap$wire$end master wire$wire up; done
done
exec env -- qemu-system-x86_64 "$@"`

// Machine selects a guest.
type Machine struct {
	// Kernel is a Debian package.
	Kernel string
	// Icount advances the clock of a busy guest by 1 ns for each instruction. Its programs then see a CPU that is fast
	// enough for their timeouts, however slow the emulator is.
	Icount bool
}

// limit is how long a guest may take to start, and for each program.
func (m Machine) limit() time.Duration {
	if m.Icount {
		return 2 * time.Hour
	}
	return 40 * time.Minute
}

// Boot runs the programs that next returns in a guest, until one has no path, and reports what happens. A
// guest that ends before it has done all is an error, with what its console said last.
//
// Guests take turns: the start and each program wait while another guest on the machine is busy. Emulators run ahead of all
// other processes, so two of them would leave almost nothing of two cores to the tests beside them.
func Boot(ctx context.Context, m Machine, next func() job.Program, report func(job.Event)) error {
	kernel, err := getKernel(ctx, m.Kernel)
	if err != nil {
		return err
	}
	path := filepath.Join(filepath.Dir(kernel.folder), "turn")
	turn, err := filelock.Acquire(ctx, path)
	if err != nil {
		return err
	}
	err = m.run(ctx, kernel, report, func() (p job.Program, err error) {
		released := turn.Release()
		p = next()
		if turn, err = filelock.Acquire(ctx, path); err != nil {
			return job.Program{}, err
		}
		return p, released
	})
	if turn != nil {
		err = errors.Join(err, turn.Release())
	}
	return err
}

func (m Machine) run(ctx context.Context, kernel *guestKernel, report func(job.Event), next func() (job.Program, error)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	folder, err := os.MkdirTemp("", "boot")
	if err != nil {
		return err
	}
	defer os.RemoveAll(folder) //nolint:errcheck // a temporary folder
	initrd, err := kernel.initrd(ctx, folder)
	if err != nil {
		return err
	}
	events, console := filepath.Join(folder, "events"), filepath.Join(folder, "console")
	input, err := openFifo(events + ".in")
	if err != nil {
		return err
	}
	defer input.Close() //nolint:errcheck // the guest has ended
	pipe, err := openFifo(events + ".out")
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "unshare", "--net", "sh", "-ec", wires, "sh")
	cmd.Args = append(cmd.Args, m.arguments(kernel, initrd, console, events)...)
	var complaints bytes.Buffer
	cmd.Stderr = &complaints
	if err := startWithPriority(cmd); err != nil {
		return errors.Join(fmt.Errorf("start the emulator (Debian's qemu-system-x86): %w", err), pipe.Close())
	}
	limit := m.limit()
	watchdog := time.AfterFunc(limit, func() { cancel(fmt.Errorf("the guest took more than %s", limit)) })
	defer watchdog.Stop()
	read := make(chan error, 1)
	var last job.Event
	go func() {
		read <- job.ReadEvents(pipe, func(e job.Event) {
			last = e
			report(e)
			if e.Kind == job.Up || e.Kind == job.Ended {
				watchdog.Stop()
				p, err := next()
				if err := errors.Join(err, json.NewEncoder(input).Encode(p)); err != nil {
					cancel(err)
				}
				watchdog.Reset(limit)
			}
		})
	}()
	err = cmd.Wait()
	// What is in the pipe is read before it ends; it has no writer any more.
	_ = pipe.SetReadDeadline(time.Now().Add(time.Second))
	if readErr := <-read; readErr != nil && !errors.Is(readErr, os.ErrDeadlineExceeded) {
		err = errors.Join(err, readErr)
	}
	_ = pipe.Close()
	switch {
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case last.Kind == job.Broken:
		err = fmt.Errorf("the guest cannot do its job: %s", last.Output)
	case last.Kind == job.Done && err == nil:
		return nil
	}
	if err == nil {
		err = errors.New("its kernel died, or its first process")
	}
	return fmt.Errorf("the guest ended before it had done all: %w; %s; its console:\n%s", err, complaints.String(), tail(console))
}

// startWithPriority starts the emulator ahead of the other tests. A guest's timers run in real time, so one
// that gets a fraction of a core spends it all on heartbeats and misses deadlines. Autogroup scheduling (sched(7))
// shares the CPU by session and ignores nice values between sessions, so the emulator gets its own.
func startWithPriority(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	// This needs CAP_SYS_NICE and a kernel with autogroups. Without them the guest is only slower.
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", cmd.Process.Pid), []byte("-15"), 0)
	return nil
}

// InTurn returns the programs one by one, for Boot.
func InTurn(programs ...job.Program) func() job.Program {
	return func() (p job.Program) {
		if len(programs) > 0 {
			p, programs = programs[0], programs[1:]
		}
		return p
	}
}

// openFifo creates a pipe and opens both ends, so that opening does not wait for an emulator that may never come.
func openFifo(path string) (*os.File, error) {
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		return nil, err
	}
	return os.OpenFile(path, os.O_RDWR, 0)
}

// arguments are those of the emulator. With several threads it is not safe to patch code
// while it runs, as kernels do. On a newer processor the guest would copy memory with instructions that are slow to emulate.
func (m Machine) arguments(k *guestKernel, initrd, console, events string) []string {
	all := []string{
		"-M", "q35", "-accel", "tcg,thread=single,tb-size=512", "-cpu", "qemu64,+rdrand", "-smp", "1", "-m", "2048",
		"-nodefaults", "-no-user-config", "-display", "none", "-no-reboot",
		"-kernel", filepath.Join(k.folder, "vmlinuz"), "-initrd", initrd,
		"-append", "console=ttyS0 quiet panic=-1 oops=panic nokaslr mitigations=off tsc=reliable no_timer_check audit=0 random.trust_cpu=on " +
			"cryptomgr.notests init_on_alloc=0 norandmaps nowatchdog " + kerneltest.GuestMark,
		"-serial", "file:" + console, "-device", "virtio-serial-pci",
		"-chardev", "pipe,id=events,path=" + events, "-device", "virtserialport,chardev=events,name=" + job.Port,
		"-fsdev", "local,id=root,path=/,security_model=none,readonly=on,multidevs=remap",
		"-device", "virtio-9p-pci,fsdev=root,mount_tag=" + job.Root,
	}
	for wire, model := range cards() {
		for end := range 2 {
			tap := fmt.Sprintf("tap%d%d", wire, end)
			all = append(all, "-netdev", fmt.Sprintf("tap,id=%s,ifname=%[1]s,script=no,downscript=no", tap), "-device", model+",romfile=,netdev="+tap)
		}
	}
	if m.Icount { // Idle time is not skipped (sleep=off): timeouts would expire while the guest waits for this machine's files.
		all = append(all, "-icount", "shift=0")
	}
	return all
}

// tail returns the last lines of a file.
func tail(path string) string {
	const most = 3000
	text, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	return string(text[max(0, len(text)-most):])
}

// initrd makes what the guest starts from: its first process, its job, and the modules that
// it takes to find the host's root.
func (k *guestKernel) initrd(ctx context.Context, folder string) (string, error) {
	first := filepath.Join(folder, "init")
	build := exec.CommandContext(ctx, "go", "build", "-ldflags=-s -w", "-o", first, "github.com/docker/libnetwork/test/guest/init")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the guest's first process: %w: %s", err, out)
	}

	archive, modules, err := k.pack(ctx, first, "virtio_pci", "virtio_console", "9p", "9pnet_virtio", "overlay")
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(job.Job{ModuleTree: k.tree(), Modules: wanted(), Now: time.Now(), Insert: modules})
	if err != nil {
		return "", err
	}
	archive.file(strings.TrimPrefix(job.File, "/"), 0o644, text)

	path := filepath.Join(folder, "initrd")
	return path, os.WriteFile(path, archive.end(), 0o600)
}

// pack starts an initrd with a static first process and some modules. It returns the modules' paths in the guest, which
// sort in the order of loading.
func (k *guestKernel) pack(ctx context.Context, first string, modules ...string) (archive *cpio, paths []string, _ error) {
	files, err := k.moduleFiles(ctx, modules...)
	if err != nil {
		return nil, nil, err
	}

	archive = new(cpio)
	for _, name := range []string{"proc", "sys", "dev", "modules", "lower", "upper", "both"} {
		archive.folder(name)
	}
	for i, file := range files {
		content, err := module(ctx, file)
		if err != nil {
			return nil, nil, err
		}
		name := fmt.Sprintf("modules/%02d.ko", i)
		archive.file(name, 0o644, content)
		paths = append(paths, "/"+name)
	}

	program, err := os.ReadFile(first)
	archive.file("init", 0o755, program)
	return archive, paths, err
}

// Download fetches a kernel into the cache. A test calls it before it leaves the machine's network namespace.
func Download(ctx context.Context, kernelPackage string) error {
	_, err := getKernel(ctx, kernelPackage)
	return err
}

// Image returns the files for a test that starts the emulator itself. The initrd is written beside the static program
// "first", which becomes its first process. That program must load the files in /modules, in order, to get a virtio card.
func Image(ctx context.Context, kernelPackage, first string) (kernel, initrd string, _ error) {
	k, err := getKernel(ctx, kernelPackage)
	if err != nil {
		return "", "", err
	}
	archive, _, err := k.pack(ctx, first, "virtio_pci", "virtio_net")
	if err != nil {
		return "", "", err
	}

	initrd = first + ".initrd"
	return filepath.Join(k.folder, "vmlinuz"), initrd, os.WriteFile(initrd, archive.end(), 0o600)
}

// module returns a module's content, unpacked.
func module(ctx context.Context, path string) ([]byte, error) {
	if !strings.HasSuffix(path, ".xz") {
		return os.ReadFile(path)
	}
	out, err := exec.CommandContext(ctx, "xz", "--decompress", "--stdout", path).Output()
	if err != nil {
		return nil, fmt.Errorf("unpack %s: %w", path, err)
	}
	return out, nil
}

// cpio is an archive in the form that kernels read, "newc"
// (Documentation/driver-api/early-userspace/buffer-format.rst).
type cpio struct {
	out   bytes.Buffer
	inode int
}

func (c *cpio) folder(name string) { c.entry(name, 0o040755, nil) }

func (c *cpio) file(name string, mode int, content []byte) { c.entry(name, 0o100000|mode, content) }

func (c *cpio) entry(name string, mode int, content []byte) {
	c.inode++
	fmt.Fprintf(&c.out, "070701%08x%08x%08x%08x%08x%08x%08x%08x%08x%08x%08x%08x%08x",
		c.inode, mode, 0, 0, 1, 0, len(content), 0, 0, 0, 0, len(name)+1, 0)
	c.out.WriteString(name + "\x00")
	c.pad()
	c.out.Write(content)
	c.pad()
}

func (c *cpio) pad() {
	for c.out.Len()%4 != 0 {
		c.out.WriteByte(0)
	}
}

func (c *cpio) end() []byte {
	c.entry("TRAILER!!!", 0, nil)
	return c.out.Bytes()
}
