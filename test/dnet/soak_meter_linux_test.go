package dnet

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// meter takes the samples of a soak.
type meter struct {
	b     *testing.B
	hosts []*machine
	// namespaces are those of the hosts and of their lasting containers.
	namespaces []string
	// etcd is a client of the first host's member.
	etcd *clientv3.Client
	// firstRevision is etcd's revision before the churn.
	firstRevision int64
}

func newMeter(b *testing.B, hosts []*machine) *meter {
	m := &meter{b: b, hosts: hosts}
	for i, h := range hosts {
		m.namespaces = append(m.namespaces, h.host, h.dnet("sandbox", "key", fmt.Sprint("web", i)))
	}
	configuration, err := membership.In(filepath.Join(hosts[0].folder, "data")).TLS()
	if err != nil {
		b.Fatal(err)
	}
	dial := func(ctx context.Context, address string) (conn net.Conn, err error) {
		err = kerneltest.Do(hosts[0].host, func() (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, "tcp", address)
			return err
		})
		return conn, err
	}
	m.etcd, err = clientv3.New(clientv3.Config{
		Endpoints: []string{fmt.Sprint("https://192.0.2.1:", membership.StorePort)}, TLS: configuration,
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(dial)}, Logger: zap.NewNop(),
	})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = m.etcd.Close() }) // it only reads
	ctx, cancel := context.WithTimeout(b.Context(), soakPatience)
	defer cancel()
	status, err := m.etcd.Get(ctx, "any")
	if err != nil {
		b.Fatal(err)
	}
	m.firstRevision = status.Header.Revision
	return m
}

// take returns a sample, with each gauge but etcd's summed over the hosts.
func (m *meter) take() (sample, error) {
	s := sample{values: make(map[string]int)}
	for _, namespace := range m.namespaces {
		if err := m.readKernel(namespace, s.values); err != nil {
			return s, err
		}
	}
	errs := []error{m.readStore(&s), readFiles(s.values)}
	for _, h := range m.hosts {
		if !h.daemon.Running() {
			m.b.Fatalf("a daemon has exited: %v", h.daemon.Wait())
		}
		errs = append(errs, m.readProcesses(h, &s))
	}
	return s, errors.Join(errs...)
}

func (m *meter) readProcesses(h *machine, s *sample) error {
	for _, u := range h.scratch.Usage() {
		gauge, ours := map[string]string{"dnetd": "dnetd-KiB", "dnet-store": "store-KiB", "dnet-wireguard": "wg-KiB"}[u.Program]
		if ours {
			s.values[gauge] += u.AnonymousKiB
			s.cpu += u.CPU
		}
		s.values["fds"] += u.Descriptors
	}
	c := h.client()
	defer c.Close()
	var stacks bytes.Buffer
	err := c.Goroutines(m.b.Context(), &stacks)
	s.values["goroutines"] += len(regexp.MustCompile(`(?m)^goroutine \d+ `).FindAllIndex(stacks.Bytes(), -1))
	entries, bpfErr := bpfEntries(h.daemon.Process.Pid)
	s.values["ebpf"] += entries
	return errors.Join(err, bpfErr)
}

func (m *meter) readKernel(namespace string, values map[string]int) error {
	lines := func(command ...string) int { return strings.Count(run(m.b, namespace, command...), "\n") }
	values["links"] += lines("ip", "-oneline", "link")
	values["routes"] += lines("ip", "-oneline", "route", "show", "table", "all") + lines("ip", "-4", "rule") + lines("ip", "-6", "rule")
	values["fdb"] += lines("bridge", "fdb")
	// The kernel keeps stale and failed entries until the whole machine has gc_thresh1 of them.
	for line := range strings.Lines(run(m.b, namespace, "ip", "neighbour", "show", "nud", "all")) {
		if !strings.Contains(line, "STALE") && !strings.Contains(line, "FAILED") && !strings.HasPrefix(line, "ff02:") {
			values["neighbours"]++
		}
	}
	var ruleset struct {
		Nftables []map[string]struct{ Elem []json.RawMessage }
	}
	err := json.Unmarshal([]byte(run(m.b, namespace, "nft", "--json", "list", "ruleset")), &ruleset)
	for _, entry := range ruleset.Nftables {
		for _, object := range entry { // a table, chain, rule, set or map
			values["nft"] += 1 + len(object.Elem)
		}
	}
	return err
}

// readStore reads the size of etcd's database, and how much history it has.
func (m *meter) readStore(s *sample) error {
	ctx, cancel := context.WithTimeout(m.b.Context(), kerneltest.Limit)
	defer cancel()
	keys, err := m.etcd.Get(ctx, "", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return err
	}
	s.values["keys"] = int(keys.Count)
	// A watch from a revision that is gone reports where the history begins. Otherwise it gets the churn's first change.
	first, open := <-m.etcd.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(m.firstRevision))
	if !open || (first.CompactRevision == 0 && first.Err() != nil) {
		return errors.Join(errors.New("etcd's history cannot be read"), first.Err())
	}
	s.compacted, s.history = first.CompactRevision, keys.Header.Revision-first.CompactRevision
	// Status has the most that the database has ever held. The file itself grows in steps of up to 16 MiB.
	status, err := pb.NewMaintenanceClient(m.etcd.ActiveConnection()).Status(ctx, &pb.StatusRequest{})
	s.values["etcd-KiB"] = int(status.GetDbSize() >> 10)
	return err
}

// readFiles counts the files in /run, which is private to the test and has the hosts' directories. It leaves out etcd's own
// directories, whose write-ahead log takes days of this churn to reach its bound.
func readFiles(values map[string]int) error {
	return filepath.WalkDir("/run", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if strings.HasSuffix(path, "/data/cluster/store") || strings.HasPrefix(path, "/run/programs") {
			return fs.SkipDir
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		gauge := "run-KiB"
		if slices.Contains(strings.Split(path, "/"), "data") {
			gauge = "data-KiB"
		}
		values["files"]++
		values[gauge] += int(info.Sys().(*syscall.Stat_t).Blocks / 2) // of 512 bytes; bbolt's file is sparse
		return nil
	})
}

// bpfEntries counts the entries of the eBPF hash maps that a process has open. LRU maps are bounded, and do not count.
func bpfEntries(pid int) (count int, err error) {
	hashMap := regexp.MustCompile(fmt.Sprintf(`(?s)map_type:\s%d\nkey_size:\s(\d+)\n.*map_id:\s(\d+)\n`, unix.BPF_MAP_TYPE_HASH))
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/fdinfo/*", pid))
	for _, file := range files {
		text, _ := os.ReadFile(file) // empty if the descriptor was closed
		if found := hashMap.FindStringSubmatch(string(text)); found != nil {
			keySize, _ := strconv.Atoi(found[1]) // digits
			id, _ := strconv.Atoi(found[2])
			keys, keysErr := bpfKeys(uint32(id), keySize)
			count, err = count+keys, errors.Join(err, keysErr)
		}
	}
	return count, err
}

// bpfKeys counts the keys of an eBPF map. The calls' arguments have the layout of union bpf_attr on a 64-bit machine.
func bpfKeys(id uint32, keySize int) (count int, err error) {
	fd, _, errno := unix.Syscall(unix.SYS_BPF, unix.BPF_MAP_GET_FD_BY_ID, uintptr(unsafe.Pointer(&id)), unsafe.Sizeof(id))
	if errno != 0 {
		return 0, fmt.Errorf("open eBPF map %d: %w", id, errno)
	}
	defer unix.Close(int(fd)) //nolint:errcheck // read only
	walk := struct {
		fd, _     uint32
		key, next *byte
	}{fd: uint32(fd), next: &make([]byte, keySize)[0]}
	for ; ; count, walk.key = count+1, walk.next {
		if _, _, errno := unix.Syscall(unix.SYS_BPF, unix.BPF_MAP_GET_NEXT_KEY, uintptr(unsafe.Pointer(&walk)), unsafe.Sizeof(walk)); errno == unix.ENOENT {
			return count, nil
		} else if errno != 0 {
			return 0, fmt.Errorf("read eBPF map %d: %w", id, errno)
		}
	}
}
