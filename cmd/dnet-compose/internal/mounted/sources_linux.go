package mounted

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// findReplaced returns the containers' bind mounts whose source has been replaced, each with a path in /proc that leads
// to the old source. It reads the kernel's mount tables, which every user may do, and leaves out a mount if they cannot
// tell.
func findReplaced(uses []Use) map[Use]string {
	replaced := map[Use]string{}
	hostMounts := readMountTable("/proc/self")

	for _, use := range uses {
		process := "/proc/" + strconv.Itoa(use.PID)

		mount := findMount(readMountTable(process), use.Target)
		if mount != nil && isReplaced(mount, hostMounts, use.Root) {
			replaced[use] = filepath.Join(process, "root", mount.Mountpoint)
		}
	}

	return replaced
}

// readMountTable returns the mounts of a process, or none if it has exited or is hidden.
func readMountTable(process string) []*mountinfo.Info {
	text, _ := os.ReadFile(process + "/mountinfo")
	mounts, _ := mountinfo.GetMountsFromReader(bytes.NewReader(text), nil)

	return mounts
}

// findMount returns the mount at a target, or nil. The table has paths without symbolic links, so for a target such as
// /var/run/key it settles for the only mount with that file name.
func findMount(mounts []*mountinfo.Info, target string) *mountinfo.Info {
	var namesakes []*mountinfo.Info
	for _, mount := range mounts {
		if mount.Mountpoint == target {
			return mount
		}
		if filepath.Base(mount.Mountpoint) == filepath.Base(target) {
			namesakes = append(namesakes, mount)
		}
	}

	if len(namesakes) != 1 {
		return nil
	}

	return namesakes[0]
}

// isReplaced reports whether a container's mount is known to show another file or directory than the one at source.
func isReplaced(mount *mountinfo.Info, hostMounts []*mountinfo.Info, source string) bool {
	current, err := os.Stat(source)
	if err != nil || mount.Root == "/" { // NFS shows that root for every bind mount
		return false
	}
	if strings.HasSuffix(mount.Root, "//deleted") { // the kernel adds that once the source is unlinked
		return true
	}

	// The mount's root is a path in its file system, which the host may have mounted at several places.
	var seesOtherFile bool
	for _, hostMount := range hostMounts {
		isSameDevice := hostMount.Major == mount.Major && hostMount.Minor == mount.Minor
		if !isSameDevice || !Below(mount.Root, hostMount.Root) {
			continue
		}

		pathOnHost := filepath.Join(hostMount.Mountpoint, strings.TrimPrefix(mount.Root, hostMount.Root))
		seenByContainer, err := os.Stat(pathOnHost)
		if err != nil {
			continue
		}
		if os.SameFile(seenByContainer, current) {
			return false
		}
		seesOtherFile = true
	}

	return seesOtherFile
}
