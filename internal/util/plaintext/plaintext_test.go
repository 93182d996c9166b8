package plaintext

import "testing"

func TestSanitize(t *testing.T) {
	for text, want := range map[string]string{
		"café 東京":                  "café 東京",
		"a\nb\tc\rd\u2028e":        "a b c d e",
		"web\x1b[2J\x00\x7f\u009b": "web[2J",
		"a\u202eb\u200b":           "ab",
		"cut \xe6\x9d":             "cut ",
	} {
		if got := Sanitize(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
