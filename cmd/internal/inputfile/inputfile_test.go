package inputfile

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEndlessInput(t *testing.T) {
	if _, err := Read(Stdin, rand.NewChaCha8([32]byte{}), MaxSize); !strings.Contains(fmt.Sprint(err), "standard input: is larger than the limit of 4 MiB") {
		t.Error(err)
	}
}

func TestEncodings(t *testing.T) {
	for text, want := range map[string]string{
		"\ufeff\t{\"a\"\n:\"\\/\\ud83d\\ude00\"}": "/😀",
		"\xff\xfea\x00:\x00 \x00\xe9\x00":         "é",
		"\xfe\xff\x00a\x00:\x00 \x00\xe9":         "é",
		`{"a": 1.10}`:                             "1.10",
		"b: &b {a: merged}\r\n<<: *b\r\n":         "merged",
	} {
		decoded, err := Read(Stdin, strings.NewReader(text), MaxSize)
		if err != nil {
			t.Fatal(err)
		}
		if nodes, err := Parse("f", decoded); err != nil || Fields(nodes[0])["a"].Value != want {
			t.Errorf("%q is not read as %q: %v", text, want, err)
		}
	}
}

func TestParseAcceptsWhatComposeAccepts(t *testing.T) {
	for _, text := range []string{"test: [CMD, curl, -f, http://localhost/ping?full=1]", "a: &app.env 1\nb: *app.env"} {
		if _, err := Parse("f", []byte(text)); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	doubling := "a0: &a0 x\n"
	for i := range 40 {
		doubling += fmt.Sprintf("a%[1]d: &a%[1]d [*a%[2]d, *a%[2]d]\n", i+1, i)
	}
	for _, test := range [][2]string{
		{"[" + strings.Repeat("a,", 1<<20) + "]", "more than the limit"},
		{doubling, "expands beyond"},
		{"a: &a " + strings.Repeat("x", 1<<15) + "\nb: [" + strings.Repeat("*a,", 1<<10) + "]", "expands beyond"},
		{"a: &a\n  <<: *a", `line 2: anchor "a" contains itself`},
		{strings.Repeat("[", 200) + strings.Repeat("]", 200), "nested deeper"},
		{"a: 1\nb: [c\nd: e", "f: line 3: did not find expected ',' or ']' while parsing a flow sequence that begins on line 2"},
		{"a: [*]", `write "*" in quotes`},
		{"a:\n- *.example.org", `write "*.example.org" in quotes`},
		{"a:\n\tb: c", "line 2 is indented with a tab"},
		{"{\n\"a\": \"\xe9\"}", "line 2: is not UTF-8"},
	} {
		if _, err := Parse("f", []byte(test[0])); !strings.Contains(fmt.Sprint(err), test[1]) {
			t.Errorf("%.40q: got %v, want %s", test[0], err, test[1])
		}
	}
}

func TestEnvironment(t *testing.T) {
	path := filepath.Join(t.TempDir(), "env")
	for text, want := range map[string]string{
		"# c\nA=1\nHOME\n\nB=x y=z":          `["A=1" "B=x y=z"]`,
		"# c\rA=1\rB=2\r":                    `["A=1" "B=2"]`,
		"\ufeffA=1\r\nB=2\rC=3\n":            `["A=1" "B=2" "C=3"]`,
		"\xff\xfeA\x00=\x00\r\x00B\x00=\x00": `["A=" "B="]`,
		"export  A='1'\nexport=2":            `["A='1'" "export=2"]`,
		"A=1\r\nB = secret":                  "env: line 2: want key=value",
		"=1":                                 "env: line 1: want key=value",
		"A\x00=\x001\x00":                    "env: line 1: has a NUL byte",
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		variables, err := Environment(path)
		if got := fmt.Sprintf("%q %v", variables, err); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
