package enter_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/enter"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// runScript runs a script in a directory of the host.
func runScript(t *testing.T, directory, script string) {
	t.Helper()
	command := exec.Command("sh", "-ec", script)
	command.Dir = directory
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
}

func TestFilesOutliveTheHosts(t *testing.T) {
	kerneltest.RequireRoot(t)
	const plain, linked = "echo host >conf", "echo host >stub; ln -s stub conf"
	for name, test := range map[string]struct{ create, replace string }{
		"rename":             {plain, "echo new >next; mv next conf"},
		"delete and create":  {plain, "rm conf; echo new >conf"},
		"backup and create":  {plain, "mv conf conf.bak; echo new >conf"},
		"target of the link": {linked, "echo new >next; mv next stub"},
		"the link":           {linked, "echo new >other; ln -sfn other conf"},
		"dangling link":      {"ln -s stub conf", "echo new >stub"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			etc, state := t.TempDir(), t.TempDir()
			runScript(t, etc, test.create)
			runScript(t, state, "echo container >own")
			target := filepath.Join(etc, "conf")
			command := exec.CommandContext(t.Context(), "sleep", "600")
			// The source is hidden, as in a rootless program.
			at := enter.Place{Files: map[string]string{target: filepath.Join(state, "own")}, Hidden: []string{state}}
			if err := enter.Start(at, command); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = command.Wait() }) // it reports the kill
			root := fmt.Sprintf("/proc/%d/root", command.Process.Pid)

			for range 2 {
				runScript(t, etc, test.replace)
				var text []byte
				for range kerneltest.Poll(kerneltest.Limit) {
					if text, _ = os.ReadFile(root + target); string(text) == "container\n" {
						break
					}
				}
				if string(text) != "container\n" {
					t.Fatalf("the command reads %q", text)
				}
			}

			if err := os.WriteFile(root+etc+"/written", []byte("inside"), 0o600); err != nil {
				t.Fatal(err)
			}
			if got := file(t, target) + file(t, etc+"/written"); got != "new\ninside" {
				t.Errorf("the host has %q, want its new file and the command's", got)
			}
		})
	}
}

func TestFilesInAnotherRoot(t *testing.T) {
	kerneltest.RequireRoot(t)
	root := t.TempDir()
	runScript(t, root, `mkdir private; ln -s /private etc; ln -s /nowhere private/resolv.conf; cp "$(command -v busybox)" .; echo container >own
for library in $(ldd busybox | grep -o '/[^ ]*'); do cp --parents "$library" .; done`)

	own := filepath.Join(root, "own")
	command := exec.Command("/busybox", "cat", "/etc/resolv.conf")
	command.Dir = "/"
	command.SysProcAttr = &syscall.SysProcAttr{Chroot: root}
	var out kerneltest.Log
	command.Stdout = &out
	if err := enter.Start(enter.Place{Files: map[string]string{"/etc/resolv.conf": own, "/etc/hosts": own}}, command); err != nil {
		t.Fatal(err)
	}
	if err := command.Wait(); err != nil || out.String() != "container\n" {
		t.Errorf("the command reads %q: %v", out.String(), err)
	}
}
