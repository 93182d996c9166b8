package main

import "slices"

func mutants() []mutant {
	return slices.Concat(
		accessMutants(), packetMutants(), dataMutants(), lineageMutants(),
		projectDataMutants(), rolloutMutants(), fileMutants(), imageMutants(),
	)
}

// accessMutants let a client or a host do what it may not.
func accessMutants() []mutant {
	listeners := testID{"test/dnet", "TestListeners"}
	return []mutant{
		{
			name: "the etcd peer port and the relay accept any certificate",
			file: "internal/cluster/membership/directory.go", from: "tls.RequireAndVerifyClientCert", to: "tls.RequireAnyClientCert",
			test: listeners, says: "etcd peer: is served",
		},
		{
			name: "the TCP API accepts any certificate",
			file: "cmd/dnetd/internal/daemon/tls.go", from: "tls.RequireAndVerifyClientCert", to: "tls.RequireAnyClientCert",
			test: listeners, says: "API with TLS: is served",
		},
		{
			name: "a removed host keeps its watch",
			file: "cmd/dnet-store/admission.go", from: "if err := s.check(); err != nil {", to: "if err := s.ctx.Err(); err != nil {",
			test: listeners, says: "the removed host learns of",
		},
		{
			name: "join tokens do not expire",
			file: "internal/cluster/membership/tokens.go", from: "return !time.Now().Before(i.Expires)", to: "return false",
			test: testID{"test/rig", "TestExpiredTokenChangesNothing"}, says: "joining with an expired token",
		},
		{
			name: "an admission is valid for any key",
			file: "internal/cluster/membership/admission.go", from: " || !slices.Equal(there.KeySum, own.KeySum)", to: "",
			test: testID{"internal/cluster/membership", "TestOnePlaceForEachHost"}, says: "is still good",
		},
		{
			name: "a worker writes the acknowledgements of other hosts",
			file: "internal/cluster/membership/worker/worker.go", from: "return c.answer(hosts, w)", to: "_ = hosts\n\treturn nil",
			test: testID{"internal/cluster/membership/worker", "TestRights"}, says: "error <nil>, want",
		},
		{
			name: "a worker's container takes the gateway's address",
			file: "internal/cluster/record/endpoint.go", from: "return s.Gateway.Addr() == address", to: "return false",
			test: testID{"internal/cluster/record", "TestEndpointInEachKindOfNetwork"}, says: "in the network",
		},
		{
			name: "an image forges the label name",
			file: "internal/runtimes/describe.go", from: " || key == cnm.LabelName", to: "",
			test: testID{"internal/runtimes", "TestSelectable"}, says: "name:ubi",
		},
	}
}

// packetMutants let packets pass that must not.
func packetMutants() []mutant {
	return []mutant{
		{
			name: "VXLAN may leave outside WireGuard",
			file: "internal/kernel/nft/tunnel_linux.go", from: "inClear(expr.MetaKeyOIFNAME)", to: "all(inClear(expr.MetaKeyOIFNAME), inSet(setEncrypting))",
			test: testID{"test/dnet", "TestForeignRouteSendsNothingInClear"}, says: "in clear:",
		},
		{
			name: "a bridge hands link-local frames past the source check",
			file: "internal/kernel/rtnl/link_linux.go", from: "allLinkLocal = 0xfffd", to: "allLinkLocal = 0xbffd",
			test: testID{"engine", "TestSourceCheckGuardsTheHost"}, says: "in a frame for 01:80:c2:00:00:0e",
		},
		{
			name: "the host stays unguarded beside a port without the source check",
			file: "internal/kernel/nft/hooks_linux.go", from: "if f.ports != PortsChecked {", to: "if f.ports == PortsUnknown {",
			test: testID{"engine", "TestHostIsGuardedAgainstUncheckedEndpoints"}, says: "from the host's address",
		},
		{
			name: "DNS answers open private addresses",
			file: "internal/cnm/egress_match.go", from: " || address.IsPrivate()", to: "",
			test: testID{"internal/feature/policy/egress", "TestAnswersOpenOnlyPublicAddresses"}, says: "want open: false",
		},
		{
			name: "a floating address leads to the host's programs",
			file: "internal/kernel/floating_linux.go", from: "nft.GuardFloating(f.floatingTable(), want)", to: "nft.GuardFloating(f.floatingTable(), netstate.Floating{})",
			test: testID{"test/dnet", "TestListeners"}, says: "accepts connections at the floating address",
		},
		{
			name: "containers reach Docker's resolver",
			file: "internal/kernel/nft/intercept_linux.go", from: `which would bypass egress policies", drop())`, to: `which would bypass egress policies", accept())`,
			test: testID{"test/dns", "TestInterceptEndsWithOurSockets"}, says: "answers",
		},
	}
}

// dataMutants lose or overwrite what is stored.
func dataMutants() []mutant {
	return []mutant{
		{
			name: "an address is released without acknowledgements",
			file: "internal/cluster/ipam/settle.go", from: "c.release = &release\n", to: "c.release, release.Count = &release, 0\n",
			test: testID{"test/rig", "TestReleasedAddressRests"}, says: "a stranger has",
		},
		{
			name: "a host whose watch lags releases an address without acknowledgements",
			file: "internal/cluster/ipam/settle.go", from: "case len(unaware) > 0:", to: "case false:",
			test: testID{"test/rig", "TestAddressRestsOnALaggingHost"}, says: "a stranger asked for",
		},
		{
			name: "an optimistic commit overwrites a key that it takes for absent",
			file: "internal/datastore/etcd/optimistic.go", from: `clientv3.ModRevision(s.root()+key), "=", 0)`, to: `clientv3.ModRevision(s.root()+key), ">", -1)`,
			test: testID{"internal/datastore/etcd", "TestOptimisticUpdatesAreSerializable"}, says: "steps, want",
		},
		{
			name: "bbolt commits without fsync",
			file: "internal/datastore/bolt/bolt.go", from: "ReadOnly: readOnly,", to: "ReadOnly: readOnly, NoSync: true,",
			test: testID{"engine", "TestCostOfAttach"}, says: "want 0 processes, 1 commit",
		},
	}
}

// lineageMutants returns code changes that let a command or a repair destroy or replace the newest etcd data.
func lineageMutants() []mutant {
	const dir = "internal/cluster/membership/"
	return []mutant{
		{
			name: "a replaced etcd member's data is deleted",
			file: dir + "copies.go", from: "if d.Written().IsZero() {", to: "if d != \"\" {",
			test: testID{"test/rig", "TestMemberGetsItsDataAgain"}, says: "copies of etcd data, want 1",
		},
		{
			name: "the copy with the newest etcd data is discarded",
			file: dir + "manager/copies.go", from: "if worth(c) > 0 {", to: "if worth(c) > 2 {",
			test: testID{dir + "manager", "TestSurplusSparesTheNewestData"}, says: "has the newest data",
		},
		{
			name: "a reverted etcd member is obeyed",
			file: dir + "lineage/known.go", from: "if stage(id) < known {", to: "if stage(id) < known && false {",
			test: testID{"test/dnet", "TestRevertedHostIsNotObeyed"}, says: "obeys the reverted member",
		},
		{
			name: "a restore on a new machine does not ask the backup's members",
			file: dir + "manager/takeover.go", from: "slices.Concat(backup.Administrators(), m.administrators())", to: "m.administrators()",
			test: testID{"test/rig", "TestRestoreIsRefusedBesideQuorum"}, says: "the restore beside a quorum",
		},
	}
}
