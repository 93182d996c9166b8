package planner

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/internal/version"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/util/netconfig"
)

// bridgeOptions parses words such as "enable_icc=false" into options of Docker's bridge.
func bridgeOptions(words string) map[string]string {
	options := map[string]string{}
	for word := range strings.FieldsSeq(words) {
		name, value, _ := strings.Cut(word, "=")
		options[project.BridgePrefix+name] = value
	}
	return options
}

func TestGatewayOptions(t *testing.T) {
	const (
		private, trusted, open = "host_binding_ipv4=127.0.0.1", "trusted_host_interfaces=wg0", "gateway_mode_ipv4=nat-unprotected"
		onB, onBoth, two       = "a;b db", "a db;b db", "a;b db;network default: two_interfaces"
		creates                = "refuse <nil>, warn [], does [create "
		refuses                = `refuse network "default" cannot get ` + project.BridgePrefix
		nothing                = "refuse <nil>, warn [], does []"
	)
	type change = func(*surveytest.Site)
	defaults := func(onA, onB string) change {
		return func(s *surveytest.Site) {
			s.A.BridgeDefaults, s.B.BridgeDefaults = bridgeOptions(onA), bridgeOptions(onB)
		}
	}
	exists := func(words string) change {
		return func(s *surveytest.Site) {
			options := bridgeOptions(words)
			options["one_interface"] = "true"
			s.Cluster.Networks = []httpapi.Network{{Name: "app_default", Type: "overlay", DriverOpts: options}}
		}
	}
	bridge := func(words string) change {
		return func(s *surveytest.Site) {
			s.B.Networks = []survey.Network{{Name: "app_default", Driver: "bridge", Options: bridgeOptions(words)}}
		}
	}
	previous := func(host int) change {
		return func(s *surveytest.Site) { s.Cluster.Hosts[host].Release = version.Previous }
	}

	for name, test := range map[string]struct {
		file, hosts string
		changes     []change
		want        string
	}{
		"from the file":               {private + " enable_ip_masquerade=0", onB, nil, creates + "enable_ip_masquerade=false " + private + "]"},
		"from dockerd":                {"", onB, []change{defaults("", private)}, creates + private + "]"},
		"the file overrides dockerd":  {"host_binding_ipv4=0.0.0.0", onB, []change{defaults("", private)}, creates + "]"},
		"the hosts agree":             {"", onBoth, []change{defaults(private, private)}, creates + private + "]"},
		"the hosts differ":            {"", onBoth, []change{defaults("", private)}, "Docker on b binds ports to 127.0.0.1 by default"},
		"one host trusts a link":      {"", onBoth, []change{defaults(trusted, "")}, creates + "]"},
		"a bridge keeps its defaults": {"", onB, []change{bridge(private + " " + open)}, creates + private + "]"},
		"a bridge takes no new ones":  {"", onB, []change{bridge(""), defaults("", private)}, creates + "]"},
		"two interfaces":              {private, two, nil, refuses + `host_binding_ipv4="127.0.0.1", because it has two interfaces`},
		"two interfaces, no effect":   {"gateway_mode_ipv4=nat", two, nil, creates + "]"},
		"previous release":            {private, onB, []change{previous(2)}, refuses + `host_binding_ipv4="127.0.0.1", because c runs an earlier version`},
		"previous release, dockerd":   {"", onB, []change{previous(2), defaults("", private)}, "Docker on b binds ports to 127.0.0.1 by default"},
		"unchanged":                   {private, onB, []change{exists(private)}, nothing},
		"taken from dockerd":          {"", onB, []change{exists(trusted), defaults("", trusted)}, nothing},
		"exists before the default":   {"", onB, []change{exists(""), defaults("", open)}, nothing},
		"restriction added":           {private, onB, []change{exists("")}, refuses + `host_binding_ipv4="127.0.0.1", because it exists`},
		"opening removed":             {"", onB, []change{exists(open)}, refuses + `gateway_mode_ipv4="", because it exists`},
		"opening added":               {open, onB, []change{exists("")}, `refuse <nil>, warn [network "default" cannot get`},
		"trust added":                 {trusted, onB, []change{exists(""), previous(2)}, "refuse <nil>, warn [], does [trust wg0]"},
		"trust removed":               {"", onB, []change{exists(trusted)}, "refuse <nil>, warn [], does [trust ]"},
		"trust, own daemon too old":   {trusted, onB, []change{exists(""), previous(0)}, "upgrade that host first], does []"},
	} {
		s := surveytest.NewSite()
		for _, change := range test.changes {
			change(s)
		}
		var options []string
		for option, value := range bridgeOptions(test.file) {
			options = append(options, fmt.Sprintf("%s: %q", option, value))
		}
		file := "services: {db: {image: x, ports: ['5432:5432']}}\nnetworks: {default: {driver_opts: {" + strings.Join(options, ", ") + "}}}"
		p := surveytest.Place(t, projecttest.Load(t, file), test.hosts)

		planned := Up(p, s.Survey, plan.Request{Services: p.All()})
		var does []string
		for _, action := range planned.Actions {
			switch a := action.(type) {
			case plan.CreateNetwork:
				does = append(does, "create "+strings.ReplaceAll(netconfig.FormatPairs(netconfig.GatewayOptions(a.DriverOpts)), project.BridgePrefix, ""))
			case plan.TrustInterfaces:
				does = append(does, "trust "+a.Names)
			}
		}
		projecttest.Contains(t, name, fmt.Sprintf("refuse %v, warn %v, does %v", planned.Err(), planned.Warnings, does), test.want)
	}
}
