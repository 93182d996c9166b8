package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// failuresVariable names a file whose content the calling script prints as its last lines.
const failuresVariable = "LIBNETWORK_FAILURES"

// noteFailure records the top-level tests that made a package fail. If no test has reported a failure, it records the tests
// that a crash or a timeout interrupted, or else the package itself.
func (r *report) noteFailure(pkg string) {
	failed, cutOff := make(map[string]bool), make(map[string]bool)
	for id, result := range r.results {
		if id.Package == pkg && result == "fail" {
			failed[topLevelName(id.Test)] = true
		}
	}
	for key := range r.written {
		if test, is := strings.CutPrefix(key, pkg+" "); is && test != "" {
			cutOff[topLevelName(test)] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		r.failures = append(r.failures, fmt.Sprintf("FAILED: %s %s\n\t%s\n", pkg, name, r.rerun(pkg, name)))
	}
	if len(failed) == 0 {
		names := slices.Sorted(maps.Keys(cutOff))
		r.failures = append(r.failures, fmt.Sprintf("FAILED: %s\n\t%s\n", strings.Join(append([]string{pkg}, names...), " "), r.rerun(pkg, names...)))
	}
}

// rerun returns the command that repeats only the named tests, with the settings of this run. Without names, the command
// runs the whole package.
func (r *report) rerun(pkg string, names ...string) string {
	if r.tier.raceDaemon { // go test alone would build a dnetd without the detector
		return "sudo make race TIERS=" + r.tier.name
	}
	command := "sudo"
	for _, name := range []string{"LIBNETWORK_LONG", "LIBNETWORK_DOCKER", kerneltest.SeedsVariable, "RAPID_SEED", "RAPID_CHECKS"} {
		if value := os.Getenv(name); value != "" {
			command += " " + name + "=" + shellcmd.Word(value)
		}
	}
	command += " go test -C " + pkg + " -count=1"
	if r.tier.race {
		command += " -race"
	}
	if len(names) > 0 {
		command += " -run '" + runPattern(names) + "'"
	}
	return command
}

// nameFailures names the failed tests, with the commands that repeat them.
func (r *report) nameFailures() error { return nameFailures(r.out, strings.Join(r.failures, "")) }

// nameFailures appends text to the file that failuresVariable names, or else prints it.
func nameFailures(out io.Writer, text string) error {
	if path := os.Getenv(failuresVariable); path != "" {
		return appendToFile(path, text)
	}

	_, err := io.WriteString(out, text)
	return err
}

func appendToFile(path, text string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}

	_, err = file.WriteString(text)
	return errors.Join(err, file.Close())
}
