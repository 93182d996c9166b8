package dockerapi

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// IsConfined reports whether the dockerd at a socket mounts its containers' network namespaces where this process cannot see them,
// as Ubuntu's snap does. It returns false if it cannot tell.
func IsConfined(socket string) bool {
	pid := findDaemon(socket)
	line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	theirs, _ := os.ReadFile(fmt.Sprintf("/proc/%d/mountinfo", pid))
	ours, _ := os.ReadFile("/proc/thread-self/mountinfo")

	execRoot := "/run/docker"
	if flag := FlagValue(strings.Split(string(line), "\x00"), "exec-root"); filepath.IsAbs(flag) {
		execRoot = strings.Replace(flag, "/var/run/", "/run/", 1)
	}

	return hidesMounts(string(theirs), string(ours), filepath.Join(execRoot, "netns"))
}

// hidesMounts reports whether a mount below a path in one mount namespace would be missing from another. theirs and ours are the
// two tables, in the format of /proc/PID/mountinfo.
func hidesMounts(theirs, ours, path string) bool {
	theirID, theirTags := findMount(theirs, path)
	ourID, ourTags := findMount(ours, path)
	if theirID == "" || ourID == "" || theirID == ourID { // no two namespaces have a mount with the same ID
		return false
	}

	return !slices.ContainsFunc(theirTags, func(tag string) bool {
		group, isShared := strings.CutPrefix(tag, "shared:")
		return isShared && (slices.Contains(ourTags, tag) || slices.Contains(ourTags, "master:"+group))
	})
}

// findMount returns the ID and the optional fields of the mount that has a path, or "".
func findMount(table, path string) (id string, tags []string) {
	const mountPoint, firstTag = 4, 6

	longest := -1
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		end := slices.Index(fields, "-")
		if end < firstTag {
			continue
		}

		point := strings.TrimSuffix(fields[mountPoint], "/")
		if strings.HasPrefix(path+"/", point+"/") && len(point) >= longest {
			id, tags, longest = fields[0], fields[firstTag:end], len(point)
		}
	}

	return id, tags
}
