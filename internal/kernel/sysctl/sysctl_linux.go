package sysctl

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/errno"
)

// Dir gives access to /proc/sys/net of one namespace. It opens each subdirectory ("area"), such as net/ipv4, on first
// use. An open subdirectory can be used from any thread and still refers to its namespace, which is not true of
// /proc/sys/net itself (fs/proc/proc_sysctl.c). A Dir is safe for concurrent use.
type Dir struct {
	root  *Root
	enter func(func() error) error

	mu    sync.Mutex // guards areas
	areas map[string]*os.File
}

// New returns a Dir for a namespace. The enter callback must run its argument on a thread in that namespace. The root
// parameter is a private procfs instance in which to open the sysctls. If root is nil, the Dir uses /proc, which is fast
// enough for one namespace.
func New(root *Root, enter func(func() error) error) *Dir {
	return &Dir{root: root, enter: enter, areas: make(map[string]*os.File)}
}

// Close closes the sysctl directories that the Dir has opened. The Dir can be used again afterwards.
func (d *Dir) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	var errs []error
	for _, area := range d.areas {
		errs = append(errs, area.Close())
	}
	clear(d.areas)
	return errors.Join(errs...)
}

// Check returns an error of kind Invalid unless the key names a sysctl under /proc/sys/net.
func Check(key string) error {
	_, _, err := locate(key)
	return err
}

// locate splits a key such as net/ipv4/ip_forward into its area (net/ipv4) and name. A key directly below net has no
// area.
func locate(key string) (area, name string, err error) {
	parts := strings.Split(key, "/")
	odd := func(part string) bool {
		return part == "" || part == "." || part == ".." || strings.ContainsRune(part, 0)
	}
	if len(parts) < 2 || parts[0] != "net" || slices.ContainsFunc(parts, odd) {
		return "", "", cnm.E("", cnm.Invalid, fmt.Errorf("sysctl %q: want a slash-separated key below net, such as net/ipv4/ip_forward", key))
	}
	if len(parts) == 2 {
		return "", key, nil
	}
	return "net/" + parts[1], strings.Join(parts[2:], "/"), nil
}

func (d *Dir) open(key string, flags int) (file *os.File, err error) {
	area, name, err := locate(key)
	if err != nil {
		return nil, err
	}
	if area == "" {
		err = d.enter(func() (err error) {
			file, err = os.OpenFile(path+name, flags, 0)
			return err
		})
	} else {
		file, err = d.openBelow(area, name, flags)
	}
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil, cnm.E("", cnm.NotFound, fmt.Errorf("sysctl %q: the kernel does not have it", key))
	case err != nil:
		return nil, errno.Wrap(fmt.Sprintf("sysctl %q", key), err)
	}
	return file, nil
}

func (d *Dir) openBelow(area, name string, flags int) (*os.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.areas[area] == nil {
		if err := d.enter(func() error { return d.openArea(area) }); err != nil {
			return nil, err
		}
	}
	fd, err := unix.Openat(int(d.areas[area].Fd()), name, flags|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

// openArea opens a sysctl directory. It must run on a thread in the namespace, with d.mu held.
func (d *Dir) openArea(area string) error {
	folder, err := d.root.open(area)
	if err == nil {
		d.areas[area] = folder
	}
	return err
}

// Prepare opens sysctl directories in advance, so that no thread has to enter the namespace for them later. It must run
// on a thread in the namespace. Directories that the kernel lacks are skipped.
func (d *Dir) Prepare(areas ...string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, area := range areas {
		if d.areas[area] == nil {
			_ = d.openArea(area) // the first use tries again and returns the error
		}
	}
}

// Read returns a sysctl's value without the newline, or NotFound if the kernel lacks the key.
func (d *Dir) Read(key string) (string, error) {
	file, err := d.open(key, unix.O_RDONLY)
	if err != nil {
		return "", err
	}
	value, err := io.ReadAll(file)
	if err = errors.Join(err, file.Close()); err != nil {
		return "", errno.Wrap(fmt.Sprintf("sysctl %q", key), err)
	}
	return strings.TrimSuffix(string(value), "\n"), nil
}

// Write sets a sysctl, or returns NotFound if the kernel lacks the key. A failed write, such as to a read-only
// /proc/sys, is not an error if the value is already correct apart from white space.
func (d *Dir) Write(key, value string) error {
	err := d.write(key, value)
	if err == nil || errors.Is(err, cnm.NotFound) {
		return err
	}
	if current, readErr := d.Read(key); readErr == nil && slices.Equal(strings.Fields(current), strings.Fields(value)) {
		return nil
	}
	return err
}

func (d *Dir) write(key, value string) error {
	file, err := d.open(key, unix.O_WRONLY)
	if err != nil {
		return err
	}
	_, err = file.WriteString(value)
	if err = errors.Join(err, file.Close()); err != nil {
		return errno.Wrap(fmt.Sprintf("sysctl %q: write %q", key, value), err)
	}
	return nil
}
