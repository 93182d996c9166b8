package main

// composeDir has the packages of dnet compose.
const composeDir = "cmd/dnet-compose/internal"

// projectDataMutants returns code changes that make dnet compose lose data or files.
func projectDataMutants() []mutant {
	const deploy, mounted = composeDir + "/deploy", composeDir + "/mounted"
	generated := testID{deploy, "TestGeneratedDeployments"}
	return []mutant{
		{
			name: "compose: --yes reaches Compose",
			file: composeDir + "/cmdline/options.go", from: `"yes",`, to: "",
			test: generated, says: "has become",
		},
		{
			name: "compose: a single-host service starts before it has left its old host",
			file: composeDir + "/planner/rollout.go", from: "case p.project.Replicated(name), (p.hasReplicas", to: "case true, (p.hasReplicas",
			test: generated, says: "while it runs on",
		},
		{
			name: "compose: a service moves away from its volume",
			file: composeDir + "/dataplan/left.go", from: "left = append(left, data)", to: "left = nil",
			test: generated, says: "starts afresh",
		},
		{
			name: "compose: a write that keeps a file's size goes unnoticed during a move",
			file: composeDir + "/rollout/move.go", from: "now.Stamp != planned.target.Original.Stamp", to: "now.Listing != planned.target.Original.Listing",
			test: testID{deploy, "TestMoveNoticesAWriteThatKeepsTheSize"}, says: "ends with <nil>",
		},
		{
			name: "compose: another container's writable bind mount does not prevent a move",
			file: composeDir + "/dataplan/move.go", from: "return m.RW && (isSameVolume || overlaps)", to: "return m.RW && (isSameVolume || (overlaps && false))",
			test: testID{deploy, "TestMoveIsRefusedBeforeTheStop"}, says: "ends with <nil>",
		},
		{
			name: "compose: a database that moves follows a tag that its new host has moved",
			file: composeDir + "/imageplan/protected.go", from: "isCurrentHost := h == current.host || p.project.Replicated(service)", to: "isCurrentHost := true",
			test: testID{deploy, "TestDatabaseMovesBackWithItsImage"}, says: "v18",
		},
		{
			name: "compose: a move does not mark the original as superseded",
			file: composeDir + "/rollout/move_record.go", from: "m.Store.Record.Data.CompleteMove(describeUse(use, m.from), describeUse(use, m.to))",
			to:   "m.Store.Record.Data.MakeLive(describeUse(use, m.to))",
			test: testID{deploy, "TestOriginalIsSupersededAfterAMove"}, says: "cannot tell which copy",
		},
		{
			name: "compose: a worker's part of the record is believed",
			file: composeDir + "/record/store.go", from: "return m.ID == h.ID && !m.Worker", to: "return m.ID == h.ID",
			test: testID{deploy, "TestHostsKeepOnlyTheirOwnVariables"}, says: "the worker has",
		},
		{
			name: "compose: a container keeps a replaced file",
			file: composeDir + "/fileplan/mount_label.go", from: "if h.Mounts.IsStale(container, sources, ofFiles) ||", to: "if false ||",
			test: generated, says: "has the secret",
		},
		{
			name: "compose: a host's own file is replaced",
			file: mounted + "/compare.go", from: ", c.isEditedOnHost(name):", to: ":",
			test: testID{mounted, "TestHostKeepsItsOwnFiles"}, says: "keeps",
		},
		{
			name: "compose: containers are removed with their anonymous volumes",
			file: composeDir + "/rollout/remove.go", from: "ContainerPath(id), nil)", to: `ContainerPath(id)+"?v=1", nil)`,
			test: generated, says: "has become",
		},
	}
}

// rolloutMutants returns code changes that make dnet compose lose requests, or report a failure as a success.
func rolloutMutants() []mutant {
	const deploy = composeDir + "/deploy"
	generated := testID{deploy, "TestGeneratedDeployments"}
	return []mutant{
		{
			name: "compose: a backend is stopped without a pause",
			file: composeDir + "/fleet/withdraw.go", from: "if slices.Contains(replaced, true) {", to: "if false {",
			test: generated, says: "without a withdrawal and a pause",
		},
		{
			name: "compose: the gate misses requests with an API version",
			file: composeDir + "/fleet/gate.go", from: `(?:/v[\d.]+)?`, to: "",
			test: testID{deploy, "TestPauseOnlyWhereItHelps"}, says: "without a withdrawal and a pause",
		},
		{
			name: "compose: a condition of depends_on is not awaited",
			file: composeDir + "/planner/dependencies.go", from: "if len(dependencies) > 0 {", to: "if false {",
			test: testID{deploy, "TestFailedJobLeavesTheOldVersion"}, says: "stops web",
		},
		{
			name: "compose: a first signal cuts a step in half",
			file: composeDir + "/rollout/executor.go", from: "e.runNext(e.Signals.Abort)", to: "e.runNext(ctx)",
			test: testID{deploy, "TestFirstSignalLeavesNoServiceStopped"}, says: "after a signal at request",
		},
		{
			name: "compose: a draining container is kept instead of its successor",
			file: composeDir + "/survey/unfinished.go", from: "case isAside && c.Running():", to: "case (isAside || isRetired) && c.Running():",
			test: testID{deploy, "TestCommandAfterACancelledDrainKeepsTheNewContainer"}, says: "would remove container",
		},
		{
			name: "compose: a late crash is not noticed",
			file: composeDir + "/health/watcher.go", from: "w.ready = append(w.ready, c)", to: "w.ready = nil",
			test: testID{deploy, "TestLateCrashReachesNoFurtherHost"}, says: "up ends with <nil>",
		},
		{
			name: "compose: the last old replica stops before the first new one has proved itself",
			file: composeDir + "/health/min_ready.go", from: "if w.isTooYoung(first) {", to: "if false {",
			test: testID{deploy, "TestCrashAfterTheHealthCheckLeavesAnOldReplica"}, says: "the hosts serve",
		},
		{
			name: "compose: the pause ends while a backend has connections",
			file: composeDir + "/fleet/drain.go", from: "member.Connections > 0", to: "member.Connections < 0",
			test: testID{deploy, "TestPauseLastsWhileABackendIsInUse"}, says: "the command has taken",
		},
		{
			name: "compose: a service loses its VIP on one host",
			file: composeDir + "/override/balancer.go", from: "kept.exists = true", to: "kept.exists = false",
			test: testID{deploy, "TestServiceKeepsItsVIPOnOneHost"}, says: "would keep web",
		},
		{
			name: "compose: policies narrow while a host is left out",
			file: composeDir + "/netplan/policies.go", from: "if leavesOutHost || leavesOutService", to: "if leavesOutHost && leavesOutService",
			test: testID{deploy, "TestPoliciesNarrowLast"}, says: "old policies stay in effect",
		},
	}
}
