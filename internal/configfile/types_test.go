package configfile

import (
	"reflect"
	"regexp"
	"strings"
	"testing"
)

func TestWrongTypeShowsTheForm(t *testing.T) {
	const floating, command = "[[dnet.floating]]\n", `key "dnet.floating.command": want a list of the program and its arguments, each in quotes`
	for text, says := range map[string]string{
		"[dnet.floating]\naddress = '203.0.113.10'":                `line 1: key "dnet.floating": want a table for each entry, under a header with double brackets: [[dnet.floating]]`,
		floating + "command = '/bin/move a'":                       "line 2: " + command,
		floating + "command = ['/bin/move', 42]":                   "line 2: " + command,
		floating + "command = ['/a']\n" + floating + "command = 1": "table 2 of [[dnet.floating]]: " + command,
		"[[dnet]]":                 "single brackets: [dnet]",
		"[Daemon]\nDebug = 'true'": `line 2: key "Daemon.Debug": want true or false`,
		"[daemon]\ndebug = 1\nrotatekeys = '30d'": `line 3: key "daemon.rotatekeys": want a duration`,
		"[dnet]\ndns = ['10.0.0.1']":              `as in dns = "..."`,
	} {
		if _, err := parse(text); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v; want %q", text, err, says)
		}
	}
}

// TestNoGoTerms gives every setting a value of every TOML type, and checks that no error message mentions a Go type.
func TestNoGoTerms(t *testing.T) {
	terms := regexp.MustCompile(`toml:|\btypes?\b|slice|struct|int64|float64|interface ?\{|map\[|configfile\.|time\.[A-Z]|%!`)
	for _, key := range knownKeys(reflect.TypeFor[File](), "") {
		start := key
		for _, tables := range []string{"dnet.floating", "daemon.defaultaddresspools"} {
			if name, in := strings.CutPrefix(key, tables+"."); in {
				start = "[[" + tables + "]]\n" + name
			}
		}
		for _, value := range []string{"'x'", "-1", "1.5", "true", "2020-01-01", "[1]", "['x']", "[[]]", "{a = 1}", "[{a = 1}]", "99999999999999999999", "1e999", "x"} {
			_, err := parse(start + " = " + value)
			if (err == nil && value == "[[]]") || (err != nil && terms.MatchString(err.Error())) {
				t.Errorf("%s = %s: %v", key, value, err)
			}
		}
	}
}
