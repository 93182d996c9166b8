package sshlogin

import (
	"maps"
	"os"
	"path/filepath"
	"testing"
)

func TestRemembered(t *testing.T) {
	want := map[string]string{"a1": "deploy@third:2222", "b2": "[2001:db8::2]:22"}
	given := map[string]string{"c3\nd4": "third", "e5": "-oProxyCommand=x", "f'": "third"}
	maps.Copy(given, want)

	for _, text := range []string{
		FormatRemembered(given),
		"\ufeffa1\tdeploy@third:2222\r\n\r\ncut\r\ne5 -oProxyCommand=x\r\nb2 [2001:db8::2]:22",
	} {
		directory := t.TempDir()
		if got := ReadRemembered(directory); len(got) > 0 {
			t.Errorf("without a file: got %q", got)
		}

		if err := os.WriteFile(filepath.Join(directory, RememberedFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := ReadRemembered(directory); !maps.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
