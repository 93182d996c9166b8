// Package testutils isolates tests that use the legacy API from the machine's network.
package testutils

import (
	"flag"
	"os"
)

var inContainer = flag.Bool("incontainer", false, "the tests run in a container")

// IsRunningInContainer reports whether the test binary was started with -incontainer.
func IsRunningInContainer() bool { return *inContainer }

// RunningOnCircleCI reports whether the environment is that of CircleCI.
func RunningOnCircleCI() bool { return os.Getenv("CIRCLECI") != "" }
