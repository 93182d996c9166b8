package main

import (
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

// systemTests are the tests with real daemons and runtimes that `make test` runs, slowest package first.
// The other tests of these packages run in the full form.
func systemTests() []selection {
	return []selection{
		{dir: "test/scenario"},
		{dir: "test/deploy", only: []string{"TestLifeOfAProject", "TestSameAsCompose", "TestDifferencesAreDocumented"}},
		{dir: "test/dnet", only: append(smokeTests()[0].only,
			"TestTryPage", "TestTryPageExposesNothing", "TestRunPage", "TestClusterInTwoCommands", "TestWorker", "TestPublishedService", "TestPolicyCluster",
			"TestHostStartsWithoutQuorum", "TestClusterWait", "TestEgressCommands", "TestRunWithAllowList", "TestApply", "TestPluginCreatesOverlay",
			"TestListeners", "TestListenersInSource",
			"TestDoctorConnectsToServices", "TestHostnameResolves", "TestPeerDoesNotReachHost", "TestForwardedUDPFlowsMove",
			"TestPodmanCreatesOverlay", "TestServiceExistsAlready", "TestPreferLocal",
		)},
		{dir: "test/docker", only: []string{"TestPublishedServiceBesideDocker", "TestDockerClosesForwardingAfterBoot", "TestDockerOnClusterNetworks", "TestDNSInsideDockerContainers", "TestDNSAddressOnTheHost", "TestSetupLeavesDockerStopped"}},
		{dir: "test/cni", only: []string{
			"TestPodman5", "TestDaemon", "TestPackets", "TestNetavark", "TestPortsOnOverlay", "TestPortsReservedByNerdctl", "TestPortsReservedByPodman",
			"TestMatrix", "TestMatrixPage", "TestStockLists", "TestNetavarkPortsOnLAN",
		}},
		{dir: "test/hook", only: []string{"TestContainerGetsItsNetworks"}},
		{dir: "test/compat"},
		{dir: "test/demo"},
		// These two need no daemon. They use the cores while the last of the others wait.
		{dir: "internal/engine"},
		{dir: "test/simulation"}, // the race detector makes it ten times slower
	}
}

// smokeTests returns the system tests that `make race` also runs, against a daemon that is built with the race detector.
func smokeTests() []selection {
	return []selection{{dir: "test/dnet", only: []string{"TestTrafficGoesOn", "TestService", "TestNetworkOfTwoHosts"}}}
}

// kernelTests are the packages of the kernel tier that do not run as a whole, or that start first because they are slow.
// The tier also has every other package with a TestMain.
func kernelTests() []selection {
	return []selection{
		{dir: "test/bridge"},
		{dir: "test/overlay", skip: []string{"TestKeysChangeWithoutHost"}},
		{dir: "test/flowcache", skip: []string{"TestDataIsIntact"}},
		{dir: "engine"},
		{dir: "dhcp"},
		{dir: "test/crash", skip: []string{"TestFailuresOnLinux", "TestParentFailuresOnLinux"}}, // both also run on the fake kernel
		{dir: "test/hosts"},
		{dir: "test/dns"},
		{dir: "internal/diag/why"},
		{dir: "internal/diag/doctor"},
		{dir: "internal/diag"},
		{dir: "internal/kernel/nft"},
		{dir: "internal/runtimes"},
		{dir: "internal/kernel/iptables"},
		{dir: "internal/kernel/conntrack"},
		{dir: "test/rootless"},
		{dir: "internal/httpserver", skip: []string{"TestDeafClientsSlowNobody"}},
		{dir: "test/networkdb"},
		{dir: "test/egress", skip: []string{"TestOpenConnectionsOutliveANewPolicy"}},
		{dir: "test/remote"},
		{dir: "test/drift", skip: []string{"TestBridgeNetwork"}},
		{dir: "internal/datastore/etcd", skip: []string{"TestCluster"}},
		{dir: "test/compat/controller"},
		{dir: "internal/kernel/firewalld", skip: []string{
			"TestTrafficThroughTheRealOne", "TestPublishedPortBesideTheRealOne", "TestDormantUntilItStarts", "TestOperator",
		}},
		{dir: "test/histories", only: []string{"TestModel"}},
		{dir: "test/faults", only: []string{"TestFaultsAreDocumented"}},
		{dir: "test/parity", skip: []string{"TestTable", "TestSequences"}},
		{dir: "test/oldapi", skip: []string{"TestProgramBuildsWithOneMoreLine"}},
		{dir: "cmd/readme_test", skip: []string{"TestNewModule"}},
		{dir: "internal/datastore/discovery", skip: []string{"TestZooKeeper", "TestConsul"}},
	}
}

// sourceTests read the tree or run the go command. Go's test cache cannot see what they depend on,
// and the race detector makes them ten times slower.
func sourceTests() []selection {
	return whole("cmd/dnet-cni", "test/docs", "test/suite")
}

// largeOnRig are the rig's tests with many hosts, containers or seeds. The race detector makes them ten times slower.
func largeOnRig() []string {
	return []string{
		"TestHostCostsTheSameInALargeCluster", "TestFailoverInALargeCluster", "TestChangeElsewhereCostsWhatChanged", "TestHeldAddressesDoNotFillAPool",
		"TestFloatingAddressHasOneHolder",
	}
}

// rigTests returns the rig's tests that run with the race detector, and those that run without.
func rigTests() (small, large []selection) {
	return []selection{{dir: "test/rig", skip: largeOnRig()}}, []selection{{dir: "test/rig", only: largeOnRig()}}
}

// fullOnly are the packages that `make test` leaves out. `make lint` also runs the last one.
func fullOnly() []string {
	return []string{
		"internal/datastore/consul", "internal/datastore/zookeeper", "packaging", "test/bench", "test/systemd", "test/compose",
		"test/importrules",
	}
}

// inOtherParts are the packages that the full form leaves to another part of `make long`, or to `make search`.
func inOtherParts() []string {
	return []string{"test/deploy", "test/gossip", "test/histories", "test/faults", "test/parity", "test/guest/vm"}
}

// runsUnderWine reports whether a test file is built only by the step engine/wine.
func runsUnderWine(file string) bool {
	return strings.HasSuffix(path.Dir(file), "test/portable") && strings.HasSuffix(file, "_windows_test.go")
}

// slowInGuest are the tests that take minutes each in the guest.
func slowInGuest() []selection {
	return []selection{
		{dir: "test/dnet", only: []string{"TestSiteMatrixByKernel"}},
		{dir: "test/flowcache", only: []string{"TestDataIsIntactThroughCards"}},
		{dir: "test/crash", only: []string{
			"TestIPvlanFailures", "TestVLANFailures", "TestKilledOnIPvlan", "TestKilledOnVLAN",
		}},
		{dir: "cmd/dnetd/internal/backend", only: []string{"TestGrowNeighborTables"}},
		{dir: dockerPackage, only: []string{"TestWorkerAsMember"}},
	}
}

func isSlowInGuest(t skippedTest) bool {
	return slices.ContainsFunc(slowInGuest(), func(s selection) bool { return s.dir == t.Package && s.includes(topLevelName(t.Test)) })
}

// listedInPlan returns all that this file names.
func listedInPlan() []selection {
	_, largeRig := rigTests()
	return slices.Concat(systemTests(), smokeTests(), kernelTests(), largeRig, compilerTests(), firstInLongForms(), slowInGuest(), whole(fullOnly()...), whole(inOtherParts()...))
}

// The budgets are about 15 % above what the tiers take on two cores of a 2 GHz Xeon.

// unlistedInShortForm returns the packages that this file does not list for `make test`. All their tests run: in the kernel
// tier if the package has a TestMain, and otherwise in the unit tier.
func unlistedInShortForm(tree testTree) (unit, kernel []selection) {
	return splitByMain(tree, unlisted(tree, slices.Concat(systemTests(), kernelTests(), sourceTests(), whole("test/rig"), whole(fullOnly()...))))
}

// shortForm returns the tiers of `make test`. They all use the same build settings as the programs, so that no package is
// compiled twice.
func shortForm(tree testTree) form {
	unit, kernel := unlistedInShortForm(tree)
	return form{guest: noGuest, reportRest: true, tiers: []tier{
		{name: "unit", cached: true, jobs: 3, packages: append(whole("test/rig"), unit...)},
		{name: "system", keep: true, waits: true, jobs: 5, budget: 380 * time.Second, packages: systemTests()},
		{name: "kernel", keep: true, jobs: 7, budget: 430 * time.Second, packages: slices.Concat(kernelTests(), sourceTests(), kernel)},
	}}
}

// flakesForm returns the tiers of `make test` for repeated runs: they keep their binaries, and Go reuses no result.
func flakesForm(tree testTree) form {
	f := shortForm(tree)
	f.reportRest = false
	for i := range f.tiers {
		f.tiers[i].cached = false
		f.tiers[i].keep = true
		f.tiers[i].waits = false
	}

	return f
}

// shortRaceForm returns the tiers of `make race`.
func shortRaceForm(tree testTree) form {
	smallRig, _ := rigTests()
	unit, _ := unlistedInShortForm(tree)
	return form{guest: noGuest, tiers: []tier{
		{name: "unit", race: true, cached: true, jobs: 3, packages: slices.Concat(smallRig, unit)},
		{name: "smoke", raceDaemon: true, jobs: 1, budget: 15 * time.Second, packages: smokeTests()},
		{name: "harness", race: true, jobs: 1, packages: []selection{{dir: "internal/kernel/kerneltest", only: []string{"TestRaceInKilledProcess"}}}},
	}}
}

// daemonTests are the packages with real daemons and no container runtime. The first two are idle for ten minutes.
func daemonTests() []selection { return whole("test/egress", "test/flowcache", "test/dnet") }

// runtimeTests are the packages with container runtimes. They mostly wait for hosts.
func runtimeTests() []selection { return whole("test/cni", "test/scenario", dockerPackage) }

// guestTests are further packages with tests for the guest. They start early, because the guest runs beside the rest.
func guestTests() []selection {
	return whole("test/overlay", "internal/engine", "engine", "test/macvlan", "internal/kernel/nft", "test/dns", "internal/diag/why", "test/bridge", "test/crash")
}

// firstInLongForms are the packages that a long form starts first.
func firstInLongForms() []selection {
	return slices.Concat(daemonTests(), runtimeTests(), guestTests())
}

// compilerTests are the packages that read the tree or run the go command.
func compilerTests() []selection {
	return append(sourceTests(), whole("test/importrules", "test/oldapi", "cmd/readme_test", "packaging")...)
}

// fullForm is `make long ONLY=full`. Each tier also belongs to a part. Real processes run without the race detector, which
// doubles their CPU time: starved daemons miss their deadlines. The form leaves out the unit tests and test/simulation, which
// `make test` runs whole.
func fullForm(tree testTree) form {
	_, largeRig := rigTests()
	generated := append(whole("cmd/dnet-compose/internal/deploy"), largeRig...)
	_, rest := splitByMain(tree, unlisted(tree, slices.Concat(firstInLongForms(), generated, compilerTests(), whole("test/simulation"))))

	return form{guest: quickGuests, tiers: []tier{
		{name: "system", keep: true, jobs: 3, packages: daemonTests()},
		{name: "runtimes", keep: true, jobs: 3, packages: runtimeTests()},
		{name: "kernel", keep: true, jobs: 5, packages: slices.Concat(guestTests(), compilerTests(), rest)},
		{name: "generated", keep: true, jobs: 3, packages: generated},
	}}
}

// guestForm is `make long ONLY=kernels/guest`.
func guestForm() form {
	return form{guest: allGuests, tiers: []tier{{name: "guest", jobs: 1, packages: slices.Concat(whole("test/guest/vm"), slowInGuest())}}}
}

// whole selects all tests of the packages.
func whole(dirs ...string) (out []selection) {
	for _, dir := range dirs {
		out = append(out, selection{dir: dir})
	}
	return out
}

// unlisted selects the packages of the tree that are neither listed nor left to another part of `make long`.
func unlisted(tree testTree, listed []selection) []selection {
	return whole(slices.DeleteFunc(slices.Sorted(maps.Keys(tree)), func(dir string) bool {
		return slices.Contains(inOtherParts(), dir) || slices.ContainsFunc(listed, func(s selection) bool { return s.dir == dir })
	})...)
}

// splitByMain separates the packages without a TestMain from those with one, which use the kernel or start processes.
func splitByMain(tree testTree, all []selection) (without, with []selection) {
	for _, s := range all {
		if tree[s.dir].hasMain {
			with = append(with, s)
		} else {
			without = append(without, s)
		}
	}
	return without, with
}
