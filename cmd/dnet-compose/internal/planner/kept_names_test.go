package planner

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/httpapi"
)

func TestUpReleasesOnlyWhatTheProjectHasGivenUp(t *testing.T) {
	const nothing, old = "release [], delete [], names []", "release [old], delete [], names [old]"

	for _, test := range []struct {
		name, running string
		request       plan.Request
		isPartial     bool
		want          string
	}{
		{name: "a service has left the file", want: old},
		{name: "its orphan stays", running: "a old+", want: nothing},
		{name: "its orphan goes", running: "a old+", request: plan.Request{RemoveOrphans: true}, want: old},
		{name: "some of the files", isPartial: true, want: nothing},
		{name: "a rollback", request: plan.Request{Kind: plan.Restore}, want: nothing},
	} {
		p := placeServices(t, "web: {image: x}", "a web;b web")
		p.Partial, test.request.Services = test.isPartial, p.All()

		s := siteRunning(test.running)
		addOwnOverlay(s, "app_default").Names = []httpapi.NameClaim{{Name: "old", Projects: []string{"app"}}, {Name: "web", Projects: []string{"app"}}}
		s.Cluster.Balanced = []httpapi.BalancedService{
			newVIP("web", "app_default", p.PolicyOwner()), newVIP("old", "app_default", p.PolicyOwner()), newVIP("wiki", "app_default", "shop"),
		}

		planned := Up(p, s.Survey, test.request)
		names := lists.FlatMap(findPlannedActions[plan.UpdateNames](planned), func(a plan.UpdateNames) []string { return a.Release })
		projecttest.Prints(t, test.name, fmt.Sprint(describeEndOfVIPs(planned), ", names ", names), test.want)
	}
}

func TestUpDeletesOnlyAVIPThatNothingElseHas(t *testing.T) {
	p := placeServices(t, "db: {image: x}, web: {image: x}", "a;b")
	s, own := siteRunning("a db web"), p.PolicyOwner()
	addOwnOverlay(s, "app_default")
	s.A.Containers[0].Labels[project.LabelService] = "of-db"
	s.A.Containers[1].Labels[project.LabelService] = "of-web"

	s.Cluster.Balanced = []httpapi.BalancedService{
		newVIP("of-web", "app_default", own), newVIP("of-db", "app_default", own), newVIP("shared", "app_default", own, "shop"), newVIP("external", "front", own),
	}
	for i := range s.Cluster.Balanced {
		s.Cluster.Balanced[i].PreferLocal = true
	}

	projecttest.Prints(t, "up web", describeEndOfVIPs(Up(p, s.Survey, requestNaming(p, "web"))), "release [of-web shared external], delete [of-web]")
}

func TestUpRenewsTheKeptNamesThatAreOutOfDate(t *testing.T) {
	const single, replicas, fixed = "a web;b", "a web;b web", "networks: {default: {ipv4_address: 10.0.0.5}}"
	elsewhere := func(entry *httpapi.KeptName) { entry.Addresses = []netip.Addr{netip.MustParseAddr("10.0.0.9")} }
	unchanged := func(*httpapi.KeptName) {}

	for _, test := range []struct {
		name, keys, hosts, running string
		change                     func(*httpapi.KeptName)
		want                       bool
	}{
		{"current", "", single, "a web", unchanged, false},
		{"stopped", "", single, "a web-", elsewhere, false},
		{"a VIP", "", replicas, "a web+", elsewhere, false},
		{"another address than the container's", "", single, "a web", elsewhere, true},
		{"another address than the file's", fixed, single, "a web", unchanged, true},
		{"no address", "", single, "", func(entry *httpapi.KeptName) { entry.Addresses = nil }, true},
		{"another holder", "", single, "a web", func(entry *httpapi.KeptName) { entry.Holder = "former" }, true},
		{"no VIP yet", "", replicas, "a web", func(entry *httpapi.KeptName) { entry.Service = "" }, true},
		{"a former alias", "", single, "a web", func(entry *httpapi.KeptName) { entry.Names = append(entry.Names, "www") }, true},
	} {
		p, s := placeServices(t, "web: {image: x, "+test.keys+"}", test.hosts), siteRunning(test.running)
		n, request := addOwnOverlay(s, "app_default"), requestNaming(p, "")

		entry := ChooseOverrides(p, s.Survey, request).DescribeKeptName(p.Services["web"], "default")
		entry.Addresses = []netip.Addr{netip.MustParseAddr("10.0.0.2")}
		test.change(&entry)
		n.KeptNames, n.Names = []httpapi.KeptName{entry}, []httpapi.NameClaim{{Name: "web", Projects: []string{"app"}}}

		if updates := findPlannedActions[plan.UpdateNames](Up(p, s.Survey, request)); (len(updates) > 0) != test.want {
			t.Errorf("%s: the updates are %+v", test.name, updates)
		}
	}
}

func TestNamesAreNotClaimedWithoutQuorum(t *testing.T) {
	p, s := placeServices(t, "web: {image: x}", "a;b"), siteRunning("a web")
	addOwnOverlay(s, "app_default")
	s.Cluster.Hosts[0].Status = httpapi.HostNoQuorum

	projecttest.Prints(t, "the updates", findPlannedActions[plan.UpdateNames](Up(p, s.Survey, requestNaming(p, ""))), "[]")
}

// The user may have set prefer-local on the dnet service itself.
func TestUpEndsOnlyThePreferLocalOfALabel(t *testing.T) {
	p, s := placeServices(t, "web: {image: x}", "a web;b web"), siteRunning("a web+")
	addOwnOverlay(s, "app_default")

	projecttest.Prints(t, "the actions", findPlannedActions[plan.EndPreferLocal](Up(p, s.Survey, requestNaming(p, ""))), "[]")
}
