package doctor

import (
	"errors"
	"os"
	"slices"

	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// Thresholds for reporting a nearly full file system. The first two are in free bytes, and littleFile is in free inodes.
// The thresholds can be low, because a record takes only a few KiB and the store is rewritten page by page.
const (
	lowDiskBytes      = 64 << 20
	criticalDiskBytes = 4 << 20
	littleFile        = 256
)

func (x *examination) checkDisk() (out []complaint) {
	explained := false // whether the file system's state says why the test write has failed
	for _, f := range x.Machine.Folders {
		out = append(out, spaceIn(f)...)
		explained = explained || (f.Path == x.dataDir && (f.ReadOnly || f.Available < criticalDiskBytes))
	}
	if x.diskErr == nil || (explained && !errors.Is(x.diskErr, diag.ErrDiskHangs)) {
		return out
	}
	cause := x.diskErr
	if path, is := errors.AsType[*os.PathError](cause); is { // the test file's name is of no interest
		cause = path.Err
	}
	failed := wrong("check the disk and its file system, starting with the kernel's log; until then, this host applies no changes",
		"directory %q cannot be written: %v", x.dataDir, cause)
	return append([]complaint{failed}, out...)
}

func spaceIn(f survey.Folder) (out []complaint) {
	switch {
	case f.ReadOnly:
		out = append(out, wrong("look for disk errors in the kernel's log, and remount its file system: mount -o remount,rw", "directory %q is on a read-only file system", f.Path))
	case f.Available < criticalDiskBytes:
		out = append(out, wrong("free up disk space", "directory %q has %d KiB left: its disk is full, and writes fail or soon will", f.Path, f.Available>>10))
	case f.Available < lowDiskBytes:
		out = append(out, warn("free up disk space", "directory %q has %d MiB left: its disk is nearly full", f.Path, f.Available>>20))
	}
	if f.Files > 0 && f.FilesAvailable < littleFile {
		out = append(out, warn("delete files on that file system", "the file system of directory %q has only %d free inodes", f.Path, f.FilesAvailable))
	}
	return out
}

// writableByOthers is the mask of the group and world write permission bits.
const writableByOthers = 0o022

func (x *examination) checkDataDir() []complaint {
	i := slices.IndexFunc(x.Machine.Folders, func(f survey.Folder) bool { return f.Path == x.dataDir })
	if i < 0 {
		return nil
	}
	f := x.Machine.Folders[i]
	var out []complaint
	if f.Kind == "tmpfs" || f.Kind == "ramfs" {
		out = append(out, warn("use a data directory on persistent storage", "the state is stored in memory (%s is on %s): networks are lost on reboot", f.Path, f.Kind))
	}
	if f.Mode&writableByOthers != 0 {
		out = append(out, wrong(shellcmd.Line("chmod 0700", f.Path), "directory %q is writable by other users (mode %#o): they could control what the daemon does as root", f.Path, f.Mode))
	}
	return out
}
