package manual

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/configfile"
)

var (
	// settingLink matches a setting that links to the configuration page.
	settingLink = regexp.MustCompile("\\[`([a-z0-9]+)`\\]\\([a-z./]*configuration\\.md")
	// assignment matches inline code such as `disablefastpath = true`.
	assignment = regexp.MustCompile(`^([a-z0-9]+) = `)
	tableName  = regexp.MustCompile(`(?m)\A\[(daemon|dnet|cluster|scopes\.[a-z.]+)\]$`)
	// goOption matches an option that only Go programs can set.
	goOption  = regexp.MustCompile(`^(Enable[A-Z]\w+|DefaultBindingIP|config\.Option\w+)`)
	firstCell = regexp.MustCompile("(?m)^\\| (`[^|]*)\\|")
)

// keys returns the keys that the daemon reads in a table of its configuration file.
func keys[Table any]() []string {
	var out []string
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Table]()) {
		out = append(out, strings.ToLower(field.Name))
	}
	return out
}

func parse(t *testing.T, text string) error {
	t.Helper()
	path := filepath.Join(t.TempDir(), "libnetwork.toml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := configfile.Read(path)
	return err
}

func TestConfigurationPageListsAllSettings(t *testing.T) {
	page := readFile(t, "docs/reference/configuration.md")
	for table, want := range map[string][]string{"daemon": keys[configfile.Daemon](), "dnet": keys[configfile.Dnet]()} {
		_, section, _ := strings.Cut(page, "\n## `["+table+"]`\n")
		section, _, _ = strings.Cut(section, "\n## ")
		got := spans(strings.Join(firstCell.FindAllString(section, -1), "\n"))
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("[%s]: the page lists\n%q\nand the daemon reads\n%q", table, got, want)
		}
	}
}

// settingProblems lists the settings of a page that the daemon would refuse.
func settingProblems(t *testing.T, page string) []string {
	t.Helper()
	var found []string
	known := slices.Concat(keys[configfile.Daemon](), keys[configfile.Dnet]())
	for _, match := range settingLink.FindAllStringSubmatch(page, -1) {
		if !slices.Contains(known, match[1]) {
			found = append(found, match[1])
		}
	}
	for _, code := range spans(page) {
		if assignment.MatchString(code) && parse(t, "[daemon]\n"+code) != nil && parse(t, "[dnet]\n"+code) != nil {
			found = append(found, code)
		}
	}
	for _, code := range blocks(page) {
		if tableName.MatchString(code) && parse(t, code) != nil {
			found = append(found, code)
		}
	}
	return found
}

func TestSettingsExist(t *testing.T) {
	for name, page := range readPages(t) {
		for _, problem := range settingProblems(t, page) {
			t.Errorf("%s: the daemon refuses %s", name, problem)
		}
	}
}

func TestWrongSettingsAreFound(t *testing.T) {
	page := "[`servicemask`](configuration.md) [`mask`](../configuration.md) `debug = true` `loglevel = \"loud\"`\n```\n[cluster]\nadress = \"x\"\n```\n"
	want := []string{"mask", `loglevel = "loud"`, "[cluster]\nadress = \"x\"\n"}
	if got := settingProblems(t, page); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The example file shows its settings as comments.
func TestExampleFileParses(t *testing.T) {
	text := regexp.MustCompile(`(?m)^# ([a-z0-9]+ = )`).ReplaceAllString(readFile(t, "packaging/libnetwork.toml"), "$1")
	if err := parse(t, text); err != nil {
		t.Error(err)
	}
}

// Operators cannot follow advice that names an option of the Go API.
func TestGuidesNameNoGoOptions(t *testing.T) {
	for name, page := range readPages(t) {
		if strings.HasPrefix(name, "docs/library/") || strings.HasPrefix(name, "docs/reference/") {
			continue
		}
		for _, code := range spans(page) {
			if goOption.MatchString(code) {
				t.Errorf("%s: %s is a Go option; name the daemon's setting", name, code)
			}
		}
	}
}
