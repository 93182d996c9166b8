package version

import (
	"os"
	"regexp"
	"testing"
)

func TestChangelogHasTheNumber(t *testing.T) {
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	if first := regexp.MustCompile(`(?m)^## (\S+)`).FindSubmatch(changelog); first == nil || string(first[1]) != Number {
		t.Errorf("the changelog starts with %q, and the programs are %s", first, Number)
	}
	if got := Version(); got != Number+"~dev" {
		t.Errorf("a build without a stamp is %q", got)
	}
}
