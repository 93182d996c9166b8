package fastpath

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"unsafe"

	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/cpu"
	"golang.org/x/sys/unix"
)

// attributes is union bpf_attr (include/uapi/linux/bpf.h) under construction. It pins the memory that it points to.
type attributes struct {
	data   []byte
	pinner runtime.Pinner
}

func (a *attributes) numbers(values ...uint32) *attributes {
	for _, v := range values {
		a.data = binary.NativeEndian.AppendUint32(a.data, v)
	}
	return a
}

// pointer appends the address of a buffer, or NULL for an empty one.
func (a *attributes) pointer(buffer []byte) *attributes {
	var address uintptr
	if len(buffer) > 0 {
		a.pinner.Pin(&buffer[0])
		address = uintptr(unsafe.Pointer(&buffer[0]))
	}
	a.data = binary.NativeEndian.AppendUint64(a.data, uint64(address))
	return a
}

func (a *attributes) name(text string) *attributes {
	a.data = append(a.data, append([]byte(text), make([]byte, unix.BPF_OBJ_NAME_LEN-len(text))...)...)
	return a
}

// call invokes bpf(2). It retries on EAGAIN, which the verifier returns when a signal arrives, such as one from Go's
// scheduler.
func (a *attributes) call(command uintptr) (int, error) {
	defer a.pinner.Unpin()
	const attempts = 10
	for attempt := 1; ; attempt++ {
		result, _, errno := unix.Syscall(unix.SYS_BPF, command, uintptr(unsafe.Pointer(&a.data[0])), uintptr(len(a.data)))
		switch {
		case errno == 0:
			return int(result), nil
		case errno != unix.EAGAIN || attempt == attempts:
			return -1, errno
		}
	}
}

// withLockedMemory calls create, which creates a BPF map or program, and retries without RLIMIT_MEMLOCK if it fails
// with EPERM. Before Linux 5.11, maps and programs count against that limit. The limit is restored afterwards, because
// child processes would inherit the lifted one.
func withLockedMemory(create func() (int, error)) (int, error) {
	fd, err := create()
	var before unix.Rlimit
	unlimited := unix.Rlimit{Cur: unix.RLIM_INFINITY, Max: unix.RLIM_INFINITY}
	if !errors.Is(err, unix.EPERM) || unix.Prlimit(0, unix.RLIMIT_MEMLOCK, &unlimited, &before) != nil {
		return fd, err
	}
	if before != unlimited { // if the limit was already lifted, the concurrent call that lifted it will restore it
		defer unix.Setrlimit(unix.RLIMIT_MEMLOCK, &before) //nolint:errcheck // lowering a limit needs no privilege
	}
	return create()
}

func begin(values ...uint32) *attributes { return new(attributes).numbers(values...) }

func createMap(name string, kind, keySize, valueSize, entries, flags uint32) (int, error) {
	fd, err := withLockedMemory(func() (int, error) {
		return begin(kind, keySize, valueSize, entries, flags, 0, 0).name(name).call(unix.BPF_MAP_CREATE)
	})
	if err != nil {
		return -1, fmt.Errorf("create eBPF map %s: %w", name, err)
	}
	return fd, nil
}

// onElement runs a bpf(2) command that takes a map key and value. An update creates or replaces the element.
func onElement(command uintptr, fd int, key, value []byte) error {
	_, err := begin(uint32(fd), 0).pointer(key).pointer(value).call(command)
	return err
}

func encode(program asm.Instructions) ([]byte, error) {
	var order binary.ByteOrder = binary.LittleEndian // the assembler does not know NativeEndian
	if cpu.IsBigEndian {
		order = binary.BigEndian
	}
	var code bytes.Buffer
	err := program.Marshal(&code, order)
	return code.Bytes(), err
}

// load loads a tc program. If the verifier refuses it, the error ends with the reason.
func load(name string, program asm.Instructions) (int, error) {
	code, err := encode(program)
	if err != nil {
		return -1, fmt.Errorf("assemble eBPF program %s: %w", name, err)
	}
	try := func(level uint32, log []byte) (int, error) {
		return withLockedMemory(func() (int, error) {
			return begin(unix.BPF_PROG_TYPE_SCHED_CLS, uint32(len(code)/asm.InstructionSize)).pointer(code).pointer([]byte("Apache-2.0\x00")).
				numbers(level, uint32(len(log))).pointer(log).numbers(0, 0).name(name).call(unix.BPF_PROG_LOAD)
		})
	}
	fd, err := try(0, nil)
	if errors.Is(err, unix.EACCES) || errors.Is(err, unix.EINVAL) {
		const logSize, reasonSize = 1 << 18, 300
		log := make([]byte, logSize)
		if fd, err = try(1, log); err != nil {
			log = bytes.TrimRight(log, "\x00")
			err = fmt.Errorf("%w: %q", err, log[max(len(log)-reasonSize, 0):])
		}
	}
	if err != nil {
		return -1, fmt.Errorf("load eBPF program %s: %w", name, err)
	}
	return fd, nil
}

// describe returns the ID of a program, and the IDs of its first two maps in order of use.
func describe(program int) (id uint32, maps [2]uint32, err error) {
	const idOffset, countOffset = 4, 52 // in struct bpf_prog_info; the pointer to the ids follows their count
	ids := make([]byte, 4*len(maps))
	info := begin(make([]uint32, countOffset/4)...).numbers(uint32(len(maps))).pointer(ids)
	defer info.pinner.Unpin()
	if _, err := begin(uint32(program), uint32(len(info.data))).pointer(info.data).call(unix.BPF_OBJ_GET_INFO_BY_FD); err != nil {
		return 0, maps, fmt.Errorf("describe eBPF program: %w", err)
	}
	return binary.NativeEndian.Uint32(info.data[idOffset:]), [2]uint32{binary.NativeEndian.Uint32(ids), binary.NativeEndian.Uint32(ids[4:])}, nil
}
