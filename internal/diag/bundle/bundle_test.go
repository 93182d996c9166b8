package bundle

import (
	"fmt"
	"strings"
	"testing"
)

func TestSecretsAreHidden(t *testing.T) {
	for text, want := range map[string]string{
		"https://user:pass@store:2379/x": "https://hidden@store:2379/x", "store:2379": "store:2379", "10.0.0.0/8": "10.0.0.0/8",
		"": "", "user:pa%zz@store": hidden,
	} {
		if got := withoutUser(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
	given := map[string]any{"Password": "x", "nested": map[string]any{"api-token": 7, "mtu": 1400}, "proxy": true, "odd": []int{1}}
	got := concealAny("generic", given)
	if text := fmt.Sprint(got); strings.Contains(text, "x ") || text != "map[Password:(hidden) nested:map[api-token:(hidden) mtu:1400] odd:(hidden) proxy:true]" {
		t.Errorf("%s", text)
	}
}

func TestFileNameStaysInside(t *testing.T) {
	for id, want := range map[string]string{"web": "web", "../../etc/passwd": ".._.._etc_passwd", "..": "_..", "": "_", "a\nb": "a_b"} {
		if got := fileName(id); got != want {
			t.Errorf("%q: %q, want %q", id, got, want)
		}
	}
}

// The credentials in an address such as "user:password@host" must never be shown.
func FuzzWithoutUser(f *testing.F) {
	f.Add("https", "me", "pass", "example.org/x")
	f.Add("", "a:b", "%zz", "h:1")
	f.Add("etcd", "", "p@q", "")
	f.Fuzz(func(t *testing.T, scheme, user, password, rest string) {
		const mark = "S3cr3tS3cr3t"
		text := scheme + "://" + user + ":" + mark + password + "@" + rest
		if got := withoutUser(text); strings.Contains(got, mark) {
			t.Errorf("%q: %q", text, got)
		}
	})
}
