package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSetupTriesLogins(t *testing.T) {
	l := newLaptop(t)
	l.write("shop/compose.hosts", "open deploy@closed:2222")

	// This ssh has a key for "open", and for "closed" only in the caller's agent.
	l.write("bin/ssh", `#!/bin/sh
case "$*" in *BatchMode=yes*" open "*) exit 0 ;; esac
[ -z "$SSH_AUTH_SOCK" ] || exit 0
printf 'A banner\ndeploy@closed: Permission denied (publickey).\r\n' >&2; exit 255`)
	if err := os.Chmod(filepath.Join(l.directory, "bin/ssh"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Join(l.directory, "bin"))
	t.Setenv("SSH_AUTH_SOCK", filepath.Join(l.directory, "agent"))

	notes := l.newApp("setup compose", nil).tryLogins(t.Context())
	if len(notes) != 1 || !strings.HasPrefix(notes[0], "root cannot log in to deploy@closed:2222 (deploy@closed: Permission denied (publickey))") ||
		!strings.HasSuffix(notes[0], "sudo ssh -p 2222 deploy@closed true") {
		t.Errorf("the notes are %q", notes)
	}
}
