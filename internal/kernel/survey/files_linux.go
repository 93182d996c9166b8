package survey

import (
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/plainfile"
)

// maxNameFile is the maximum number of bytes that we read from a file in a container.
const maxNameFile = 1 << 20

// ClientIn returns the DNS files and the proxy settings of the first process in a network namespace. It skips processes that
// have entered only the network namespace, and so still see the host's files. If there is no other process, the result is
// empty.
func ClientIn(namespace string) Client {
	entries, _ := os.ReadDir("/proc") // no processes are known then
	var inside []int
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil && sameFile("/proc/"+entry.Name()+"/ns/net", namespace) {
			inside = append(inside, pid)
		}
	}
	slices.Sort(inside)
	for _, pid := range inside {
		root := "/proc/" + strconv.Itoa(pid) + "/root"
		resolvConf := readBelow(root, "etc/resolv.conf")
		if len(resolvConf) == 0 {
			continue
		}
		if !sameFile(root, "/") || !slices.Equal(resolvConf, readBelow("/", "etc/resolv.conf")) {
			c := Client{ResolvConf: resolvConf, Hosts: readBelow(root, "etc/hosts")}
			environment, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ") // the process may have exited
			c.readProxy(string(environment))
			return c
		}
	}
	return Client{}
}

func (c *Client) readProxy(environment string) {
	for variable := range strings.SplitSeq(environment, "\x00") {
		switch name, value, _ := strings.Cut(variable, "="); strings.ToLower(name) {
		case "http_proxy", "https_proxy", "all_proxy":
			if value != "" && !strings.EqualFold(c.Proxy, "http_proxy") {
				c.Proxy = name
			}
		case "no_proxy":
			c.NoProxy += value + ","
		}
	}
}

func sameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}

// readBelow returns the start of a regular file below root, or nil. The container controls the file, so symbolic links may
// not lead outside root, and we never read more than the file's size. Otherwise a link to /proc/kmsg, whose size is 0, would
// block us.
func readBelow(root, path string) []byte {
	dir, err := unix.Open(root, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer unix.Close(dir) //nolint:errcheck // read only
	fd, err := unix.Openat2(dir, path, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS})
	if err != nil {
		return nil
	}
	defer unix.Close(fd) //nolint:errcheck // read only
	var stat unix.Stat_t
	if unix.Fstat(fd, &stat) != nil || stat.Size == 0 {
		return nil
	}
	file, err := plainfile.Open("/proc/self/fd/" + strconv.Itoa(fd))
	if err != nil {
		return nil
	}
	defer file.Close()                                                          //nolint:errcheck // read only
	content, _ := io.ReadAll(io.LimitReader(file, min(stat.Size, maxNameFile))) // a resolver would use what it got, too
	return content
}
