package main

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// excuse allows subtests to skip for one reason. It never covers their parent.
type excuse struct {
	pkg, test string
	subtests  string // a pattern for path.Match
	says      string // a part of the skip message
	reason    string
}

func excuses() []excuse {
	return []excuse{
		{"test/cni", "TestRuntimes", "nerdctl", `"nerdctl": executable file not found`, "nerdctl is not in Debian (scripts/install-runtime builds it)"},
		{"test/cni", "TestMatrix", "nerdctl", `"nerdctl": executable file not found`, "nerdctl is not in Debian (scripts/install-runtime builds it)"},
		{"test/cni", "TestFirstInstant", "nerdctl", `"nerdctl": executable file not found`, "nerdctl is not in Debian (scripts/install-runtime builds it)"},
		{"test/rules", "TestPages", "*", "was written with other programs", "the expected rules were printed by other versions of nft and iptables"},
	}
}

// optionalProgram is a program that `make test` cannot always install. The gate checks for itself that it is missing.
type optionalProgram struct {
	says    string // a part of the skip message
	missing bool
	reason  string
}

func optionalPrograms() []optionalProgram {
	_, err := exec.LookPath("dpkg")
	all := []optionalProgram{
		{"dpkg-", err != nil, "this is not Debian"},
		{kerneltest.NeedsLong, kerneltest.Count(0, 1) == 0, "slow tests (make long ONLY=full)"},
		{"LIBNETWORK_ENGINE=", os.Getenv("LIBNETWORK_ENGINE") == "", "Docker Engine on this library (make long ONLY=engine)"},
		{"LIBNETWORK_ENGINE_SUITE=", os.Getenv("LIBNETWORK_ENGINE_SUITE") == "", "Docker Engine's own tests (make long ONLY=engine/suite)"},
		{"LIBNETWORK_SYSTEMD_ROOT=", os.Getenv("LIBNETWORK_SYSTEMD_ROOT") == "", "three hosts with systemd (make long ONLY=systemd-compose,systemd-upgrade,packages/manual)"},
		{"LIBNETWORK_FRESH_ROOT=", os.Getenv("LIBNETWORK_FRESH_ROOT") == "", "a fresh Debian 12 with systemd (make long ONLY=packages/fresh)"},
		{"LIBNETWORK_RELEASE=", os.Getenv("LIBNETWORK_RELEASE") == "", "the release and its apt repository (make long ONLY=packages/release)"},
		{"LIBNETWORK_SITE=", os.Getenv("LIBNETWORK_SITE") == "", "the manual's site in a browser (make long ONLY=site)"},
		{"needs Docker 28 or later", exec.Command("sh", "scripts/install-runtime", "--cached", "docker").Run() != nil, "Docker 28 or later could not be downloaded"},
		{"LIBNETWORK_PROMTOOL=", os.Getenv("LIBNETWORK_PROMTOOL") == "", "the alert rules, until promtool is downloaded (make long ONLY=full)"},
		{"LIBNETWORK_WINE=", os.Getenv("LIBNETWORK_WINE") == "", "the Windows build under Wine (make long ONLY=engine/wine)"},
		{"LIBNETWORK_DOCKER=", os.Getenv("LIBNETWORK_DOCKER") == "", "the twin test (make long ONLY=runtimes/versions)"},
		{"LIBNETWORK_COMPOSE=", exec.Command("sh", "scripts/install-runtime", "--cached", "compose").Run() != nil, "Docker Compose could not be downloaded"},
		{"LIBNETWORK_TWIN_IMAGE=", os.Getenv("LIBNETWORK_TWIN_IMAGE") == "", "the twin test (make long ONLY=runtimes/versions)"},
	}
	for _, name := range []string{"podman", "consul", "compose"} {
		_, err := kerneltest.CondaDir(name)
		all = append(all, optionalProgram{"there is no " + name + ": scripts/install-conda", err != nil, name + " from conda-forge is not installed (needs micromamba)"})
	}
	return all
}

// excused returns why a skipped test may be left out, or an error if it must run.
func excused(t skippedTest) (reason string, err error) {
	test, subtest, isSubtest := strings.Cut(t.Test, "/")
	for _, e := range excuses() {
		matches, err := path.Match(e.subtests, subtest)
		if err != nil {
			return "", err
		}
		if isSubtest && matches && e.pkg == t.Package && e.test == test && strings.Contains(t.Output, e.says) {
			return e.reason, nil
		}
	}
	for _, p := range optionalPrograms() {
		if p.missing && strings.Contains(t.Output, p.says) {
			return p.reason, nil
		}
	}
	return "", fmt.Errorf("%s %s: skipped without an excuse in test/suite/gate_linux.go:\n%s", t.Package, t.Test, t.Output)
}
