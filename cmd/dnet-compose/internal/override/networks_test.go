package override

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/internal/version"
	"github.com/docker/libnetwork/internal/cnm"
)

func TestNetworkOverride(t *testing.T) {
	const (
		file = "services: {web: {image: x}}\nnetworks: {default: {enable_ipv6: true, driver_opts: {" + cnm.OptTrustedInterfaces + ": wg0}}}"
		base = "driver:overlay multicast:true network:app_default one_interface:true]"

		withPools    = "true map[" + base
		withoutPools = "enable_ipv4:false driver:overlay families:ipv4,ipv6 multicast:true network:app_default one_interface:true]"
	)
	existing := func(options map[string]string) func(*surveytest.Site) {
		return func(s *surveytest.Site) {
			options["network"], options[cnm.OptOneInterface] = "app_default", "true"
			s.B.Networks = []survey.Network{{Name: "app_default", Driver: "dnet", Options: options, Labels: map[string]string{project.LabelProject: "app"}}}
			s.B.BridgeDefaults[cnm.OptHostBinding] = "127.0.0.2"
		}
	}

	for name, test := range map[string]struct {
		change func(*surveytest.Site)
		want   string
	}{
		"new":                             {func(*surveytest.Site) {}, "false map[" + withoutPools},
		"a default":                       {func(s *surveytest.Site) { s.B.BridgeDefaults[cnm.OptHostBinding] = "127.0.0.1" }, "false map[bridge.host_binding_ipv4:127.0.0.1 " + withoutPools},
		"a host of the previous release":  {func(s *surveytest.Site) { s.B.Version = version.Previous }, withPools},
		"created by the previous release": {existing(map[string]string{}), withPools},
		"created with another default": {
			existing(map[string]string{project.OptFamilies: "ipv4,ipv6", cnm.OptHostBinding: "127.0.0.1"}), "false map[bridge.host_binding_ipv4:127.0.0.1 " + withoutPools,
		},
	} {
		s := surveytest.NewSite()
		test.change(s)
		text, err := NewSet(surveytest.Place(t, projecttest.Load(t, file), "a;b web"), s.Survey, nil).Encode("b")
		if err != nil {
			t.Fatal(err)
		}

		n := projecttest.Load(t, file, string(text)).Networks["default"]
		projecttest.Prints(t, name, strings.ReplaceAll(fmt.Sprint(project.HasIPv6(n), " ", n.DriverOpts), "com.docker.network.", ""), test.want)
	}
}

func TestServicePortsObeyTheGateway(t *testing.T) {
	const private = "{driver_opts: {" + cnm.OptHostBinding + ": 127.0.0.1}}"

	for _, test := range []struct{ attached, networks, want string }{
		{"[one]", "one: " + private, "127.0.0.1:80:80/tcp,0.0.0.0:81:81/tcp,192.0.2.1:82:82/tcp"},
		{"[one, two]", "one: {}, two: " + private, "80:80/tcp,[::]:80:80/tcp,81:81/tcp,192.0.2.1:82:82/tcp"},
		{"{one: {}, two: {gw_priority: 1}}", "one: {}, two: " + private, "127.0.0.1:80:80/tcp,81:81/tcp,192.0.2.1:82:82/tcp"},
		{"[one]", "one: {driver_opts: {" + project.BridgePrefix + "gateway_mode_ipv4: routed}}", ""},
	} {
		file := `services: {web: {image: x, ports: ["80:80", "0.0.0.0:81:81", "192.0.2.1:82:82"], networks: ` + test.attached + "}}\nnetworks: {" + test.networks + "}"
		set := NewSet(surveytest.Place(t, projecttest.Load(t, file), "a web;b web"), surveytest.NewSite().Survey, nil)
		projecttest.Prints(t, file, set.LabelsOf("web")[project.LabelPublish], test.want)
	}
}
