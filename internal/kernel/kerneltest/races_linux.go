package kerneltest

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// watchRaces calls the "run" function and returns its exit status, or 1 if a subprocess reported a data race. The race
// detector is told to write its reports to files, because the exit status of a daemon that a test kills cannot show a
// race.
func watchRaces(out io.Writer, run func() int) (int, error) {
	dir, err := os.MkdirTemp("", "races")
	if err != nil {
		return 1, err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a temporary directory
	// Make the directory world-writable, because rootless daemons run as another user.
	if err := os.Chmod(dir, 0o777|os.ModeSticky); err != nil {
		return 1, err
	}
	// Without atexit_sleep_ms=0, the race detector makes each process sleep for a second when it exits.
	if err := os.Setenv("GORACE", os.Getenv("GORACE")+" atexit_sleep_ms=0 log_path="+filepath.Join(dir, "pid")); err != nil {
		return 1, err
	}
	status := run()
	reports, err := os.ReadDir(dir)
	if err != nil {
		return 1, err
	}
	for _, report := range reports {
		text, err := os.ReadFile(filepath.Join(dir, report.Name()))
		if err != nil {
			return 1, err
		}
		_, _ = fmt.Fprintf(out, "FAIL: a process of these tests reported a data race (%s):\n%s", report.Name(), text)
		status = 1
	}
	return status, nil
}
