package manual

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/bridge"
	"github.com/docker/libnetwork/internal/drivers/ipvlan"
	"github.com/docker/libnetwork/internal/drivers/macvlan"
	"github.com/docker/libnetwork/internal/drivers/overlay"
)

const (
	optionsPage = "docs/reference/options.md"
	macOption   = "com.docker.network.endpoint.macaddress"
)

var (
	optionRow = regexp.MustCompile("(?m)^\\| (`[^|]*) \\|.*\\| ([a-z, ]+) \\|$")
	longName  = regexp.MustCompile(`com\.docker\.network\.[a-z0-9_.]*[a-z0-9][^a-z0-9_.*]`)
)

// knows reports whether a driver recognizes an option, whatever it thinks of the value.
func knows(t *testing.T, driver cnm.Driver, option string, ofEndpoint bool) bool {
	t.Helper()
	n := &cnm.Network{ID: strings.Repeat("0", 64), Name: "web", EnableIPv4: true}
	if !ofEndpoint {
		if err := n.SetOption(option, "true"); err != nil {
			t.Fatal(err)
		}
		_, err := driver.Plan(n)
		refusals := []string{`"` + option + `": unknown`, `"` + option + `": not for overlay networks`, "choose the driver"}
		return err == nil || !slices.ContainsFunc(refusals, func(text string) bool { return strings.Contains(err.Error(), text) })
	}
	ep := &cnm.Endpoint{ID: n.ID, NetworkID: n.ID}
	if err := ep.SetOption(option, "02:00:00:00:00:01"); err != nil {
		t.Fatal(err)
	}
	err := driver.Endpoint(&cnm.Self{}, n, ep)
	return err == nil || (option != macOption && !strings.Contains(err.Error(), `"`+option+`": unknown`))
}

func TestOptionsHaveTheirDrivers(t *testing.T) {
	drivers := map[string]cnm.Driver{
		"bridge": bridge.New(bridge.Config{}), "macvlan": macvlan.New(), "ipvlan": ipvlan.New(),
		"overlay": &overlay.Driver{Bridge: bridge.New(bridge.Config{})},
	}
	networks, endpoints, _ := strings.Cut(readFile(t, optionsPage), "\n## Endpoint options\n")
	for ofEndpoint, section := range map[bool]string{false: networks, true: endpoints} {
		rows := optionRow.FindAllStringSubmatch(section, -1)
		if want := strings.Count(section, "\n| `"); len(rows) != want || want == 0 {
			t.Fatalf("read %d of %d rows", len(rows), want)
		}
		for _, row := range rows {
			for _, option := range spans(row[1]) {
				for name, driver := range drivers {
					if got, want := knows(t, driver, option, ofEndpoint), row[2] == "all" || strings.Contains(row[2], name); got != want {
						t.Errorf("driver %s knows %s: %t, but the page says %q", name, option, got, row[2])
					}
				}
			}
		}
	}
}

func TestOptionsAreListed(t *testing.T) {
	_, labels, _ := strings.Cut(readFile(t, "docs/library/legacy-api.md"), "\n## Label constants\n")
	listed := spans(readFile(t, optionsPage) + labels)
	for name, page := range readPages(t) {
		for _, match := range longName.FindAllString(page, -1) {
			if option := match[:len(match)-1]; !slices.Contains(listed, option) {
				t.Errorf("%s: %s is not in %s", name, option, optionsPage)
			}
		}
	}
}
