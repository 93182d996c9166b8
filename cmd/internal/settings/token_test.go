package settings

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
)

func TestReadToken(t *testing.T) {
	const good = "0123456789abcdefABCDEF-._~+/=="
	for name, test := range map[string]struct {
		text string
		mode os.FileMode
		says string // empty: it is read
	}{
		"good":             {good, 0o600, ""},
		"white space":      {"\n " + good + "\r\n", 0o400, ""},
		"group may read":   {good, 0o640, "mode 0640"},
		"others may write": {good, 0o602, "mode 0602"},
		"short":            {"0123456789abcde\n", 0o600, "15 characters"},
		"empty":            {"", 0o600, "0 characters"},
		"long":             {strings.Repeat("x", 1<<20), 0o600, "characters"},
		"two lines":        {good + "\n" + good, 0o600, "want letters"},
		"header":           {"0123456789abcdef\r\nHost: x", 0o600, "want letters"},
		"no ASCII":         {"0123456789abcdefä", 0o600, "want letters"},
	} {
		path := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(path, []byte(test.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, test.mode); err != nil {
			t.Fatal(err)
		}
		token, err := ReadToken(path)
		switch {
		case test.says == "" && (err != nil || token != good):
			t.Errorf("%s: got %q, %v", name, token, err)
		case test.says != "" && (!errors.Is(err, cnm.Invalid) || !strings.Contains(err.Error(), test.says)):
			t.Errorf("%s: got %q and %v, want an error that says %q", name, token, err, test.says)
		}
	}
	if _, err := ReadToken(filepath.Join(t.TempDir(), "none")); !errors.Is(err, cnm.Invalid) || !strings.Contains(err.Error(), "create it") {
		t.Errorf("a file that is missing: %v", err)
	}
	if _, err := ReadToken(t.TempDir()); err == nil {
		t.Error("a folder was read as a token")
	}
}
