package main

// fileMutants returns code changes that make dnet compose lose or expose a mounted file.
func fileMutants() []mutant {
	const (
		fileplan = composeDir + "/fileplan"
		mounted  = composeDir + "/mounted"
	)
	return []mutant{
		{
			name: "files: another container's writable mount protects no path",
			file: composeDir + "/survey/mounts.go", from: `lists.AddOnce(&q.Writable, sources...)`, to: "_ = sources",
			test: testID{fileplan, "TestFileQuery"}, says: "the protected paths are",
		},
		{
			name: "files: /app2 counts as inside /app",
			file: mounted + "/scan.go", from: `strings.TrimSuffix(directory, "/")+"/")`, to: "directory)",
			test: testID{mounted, "TestSiblingIsOutsideTheProject"}, says: "beside the project is copied",
		},
		{
			name: "files: a mount that is missing here is copied",
			file: mounted + "/compare.go", from: "return exists && isInside", to: "return (exists || true) && isInside",
			test: testID{fileplan, "TestFileChecks"}, says: "the refusal is <nil>",
		},
		{
			name: "files: a mount that is missing here is deleted elsewhere",
			file: mounted + "/compare.go", from: "case c.isMissingMount(name):", to: "case false:",
			test: testID{mounted, "TestMissingMountIsNotEmptied"}, says: "discarded:conf/certs/key",
		},
		{
			name: "files: configs are not copied",
			file: composeDir + "/project/mounts.go", from: "range s.Configs {", to: "range s.Configs[:0] {",
			test: testID{fileplan, "TestFileQuery"}, says: "the copied paths are",
		},
		{
			name: "files: the directories above the project are open",
			file: mounted + "/stage.go", from: "range b.Above {", to: "range b.Above[:0] {",
			test: testID{mounted, "TestCopiesAreNoMoreOpen"}, says: `want "700 755 755"`,
		},
	}
}
