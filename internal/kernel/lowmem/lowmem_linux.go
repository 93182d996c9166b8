package lowmem

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// onFault is MLOCK_ONFAULT: a page is locked when it is first used.
	onFault = 1
	// protected is the OOMScoreAdjust of dnet.service, and of Docker's own unit.
	protected = -500
	scoreFile = "/proc/self/oom_score_adj"
	shell     = "/bin/sh"
)

// Lock keeps each page of the running program's binary in memory once it has been used. It does not lock the heap or other
// files. If the limit on locked memory is too low, the program continues without the lock.
func Lock() {
	program, err := os.Executable()
	if err != nil {
		return
	}
	maps, _ := os.ReadFile("/proc/self/maps") // without it, nothing is locked
	for line := range strings.Lines(string(maps)) {
		var from, to uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &from, &to); err == nil && strings.HasSuffix(line, " "+program+"\n") {
			_, _, _ = unix.Syscall(unix.SYS_MLOCK2, from, to-from, onFault)
		}
	}
}

// Protect lowers the OOM score, so that the OOM killer chooses containers before this process and its children. If the score
// is not 0, the operator has set it, and Protect leaves it alone. Without CAP_SYS_RESOURCE it does nothing.
func Protect() {
	if score() == 0 {
		_ = os.WriteFile(scoreFile, []byte(strconv.Itoa(protected)), 0)
	}
}

// Unprotect keeps a user's command, which has not started yet, from inheriting this process's low OOM score.
func Unprotect(cmd *exec.Cmd) { raise(cmd, 0) }

// raise makes a command run with an OOM score adjustment of at least the given value. It wraps the command in a shell that
// sets the score and then executes it. If we set the score after the start, the command might already have forked.
func raise(cmd *exec.Cmd, least int) {
	if score() >= least {
		return
	}
	for _, program := range []string{cmd.Path, shell} {
		if _, err := exec.LookPath(program); err != nil {
			return // Start explains a missing command better than the shell would
		}
	}
	script := fmt.Sprintf(`echo %d >%s; exec "$@"`, least, scoreFile)
	cmd.Args = append([]string{"sh", "-c", script, "sh", cmd.Path}, cmd.Args[1:]...)
	cmd.Path = shell
}

// score returns this process's OOM score adjustment, or 0 if it is unknown.
func score() int {
	text, _ := os.ReadFile(scoreFile)
	number, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return number
}
