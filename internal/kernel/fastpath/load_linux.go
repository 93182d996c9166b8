package fastpath

import (
	"fmt"
	"maps"
	"slices"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/btf"
	"golang.org/x/sys/unix"
)

// loadSome loads the named programs of an object, and all of its maps. It uses the existing maps of the same names.
func loadSome(spec *ebpf.CollectionSpec, existing Maps, names ...string) (*ebpf.Collection, error) {
	maps.DeleteFunc(spec.Programs, func(name string, _ *ebpf.ProgramSpec) bool { return !slices.Contains(names, name) })
	dropTypes(spec)
	shared := maps.Clone(existing)
	maps.DeleteFunc(shared, func(name string, _ *ebpf.Map) bool { return spec.Maps[name] == nil })

	defer liftLockedMemory()()
	loaded, err := ebpf.NewCollectionWithOptions(spec, ebpf.CollectionOptions{MapReplacements: shared})
	if err != nil {
		return nil, fmt.Errorf("load eBPF programs: %w", err)
	}
	return loaded, nil
}

// dropTypes removes BTF. The programs need none, and probing the kernel for it would slow the first container's start.
func dropTypes(spec *ebpf.CollectionSpec) {
	for _, m := range spec.Maps {
		m.Key, m.Value = nil, nil
	}
	for _, p := range spec.Programs {
		for i, instruction := range p.Instructions {
			p.Instructions[i] = btf.WithFuncMetadata(instruction.WithSource(asm.Comment("")), nil)
		}
	}
}

// liftLockedMemory lifts RLIMIT_MEMLOCK if it may. Before Linux 5.11, maps and programs count against that limit. The
// result restores it, because child processes would inherit the lifted one.
func liftLockedMemory() (restore func()) {
	var before unix.Rlimit
	unlimited := unix.Rlimit{Cur: unix.RLIM_INFINITY, Max: unix.RLIM_INFINITY}
	if unix.Prlimit(0, unix.RLIMIT_MEMLOCK, &unlimited, &before) != nil || before == unlimited {
		return func() {} // if a concurrent call has lifted the limit, that call restores it
	}
	return func() { _ = unix.Setrlimit(unix.RLIMIT_MEMLOCK, &before) } // lowering a limit needs no privilege
}
