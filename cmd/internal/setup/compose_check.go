package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/docker/libnetwork/httpapi"
)

// composeCheck is the name of the check in the findings of "dnet doctor".
const composeCheck = "compose-plugin"

const bypassed = "so it bypasses dnet, and can start a second copy of a database"

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// systemScriptPaths returns the places of the scripts for all users, below a root directory.
func systemScriptPaths(root string) []string {
	return []string{filepath.Join(root, systemPlugins()[0]), filepath.Join(root, standalonePath)}
}

func keepComposeScripts(paths []string) []string {
	return slices.DeleteFunc(paths, func(path string) bool { return !IsComposeScript(path) })
}

// listSystemComposeScripts returns the scripts that root's setup has installed below a root directory.
func listSystemComposeScripts(root string) []string {
	return keepComposeScripts(systemScriptPaths(root))
}

// CheckSystemCompose warns of each script for all users that has been overwritten or deleted, as by Docker's
// instructions for upgrading Compose. The other script, or the renamed Compose, shows that the setup has run.
func CheckSystemCompose(root string) []httpapi.Finding {
	isSetUp := len(listSystemComposeScripts(root)) > 0

	var findings []httpapi.Finding
	for _, path := range systemScriptPaths(root) {
		if !IsComposeScript(path) && (isSetUp || exists(asideOf(path))) {
			findings = append(findings, warnOfOverwritten(path, "sudo dnet setup compose"))
		}
	}
	return findings
}

// CheckOwnCompose warns if the caller's "docker compose" bypasses the setup, for a reason that CheckSystemCompose does
// not see.
func CheckOwnCompose(root string, caller Caller) []httpapi.Finding {
	system := systemScriptPaths(root)[0]
	isSetUp := len(listSystemComposeScripts(root)) > 0
	own := caller.listPlugins(root)

	switch {
	case len(own) == 0:
		if _, err := os.Stat(system); isSetUp && os.IsPermission(err) {
			return []httpapi.Finding{composeWarning("sudo chmod a+rx "+findClosedPath(system),
				`you cannot reach %s; your "docker compose" is Docker's own, %s`, system, bypassed)}
		}
	case IsComposeScript(own[0]):
	case exists(asideOf(own[0])):
		return []httpapi.Finding{warnOfOverwritten(own[0], caller.commandFor(own[0]))}
	case isSetUp:
		return []httpapi.Finding{composeWarning(caller.commandFor(own[0]),
			`your "docker compose" runs %s, which comes before dnet's script, %s`, own[0], bypassed)}
	}
	return nil
}

// commandFor returns the setup command that puts a script at one of the caller's paths. Under "sudo -E", that path is
// another user's.
func (c Caller) commandFor(path string) string {
	if c.UID == 0 && !c.mayChange(path) {
		return "dnet setup compose"
	}
	return c.SetupCommand()
}

func warnOfOverwritten(path, command string) httpapi.Finding {
	message := fmt.Sprintf("%s is no longer the script of \"dnet setup compose\", %s", path, bypassed)
	if aside := asideOf(path); exists(aside) {
		message += "; if you have given the setup up, delete " + aside
	}

	return composeWarning(command, "%s", message)
}

func composeWarning(fix, format string, args ...any) httpapi.Finding {
	return httpapi.Finding{Check: composeCheck, Level: httpapi.LevelWarning, Message: fmt.Sprintf(format, args...), Fix: fix}
}

// InsertWarnings adds warnings to the findings of "dnet doctor", after the other problems. A check of the same name no
// longer counts as passed.
func InsertWarnings(findings []httpapi.Finding, warnings ...httpapi.Finding) []httpapi.Finding {
	findings = slices.DeleteFunc(findings, func(f httpapi.Finding) bool {
		return f.Level == httpapi.LevelOK && slices.ContainsFunc(warnings, func(w httpapi.Finding) bool { return w.Check == f.Check })
	})

	problems := 0
	for problems < len(findings) && (findings[problems].Level == httpapi.LevelWarning || findings[problems].Level == httpapi.LevelError) {
		problems++
	}
	return slices.Insert(findings, problems, warnings...)
}
