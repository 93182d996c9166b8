package main

// imageMutants returns code changes that make dnet compose deploy the wrong image, or remove one that is needed.
func imageMutants() []mutant {
	const (
		deploy = composeDir + "/deploy"
		images = composeDir + "/images"
	)

	return []mutant{
		{
			name: "images: a worker's image goes to other hosts",
			file: composeDir + "/imageplan/choice.go", from: " && !m.Worker", to: "",
			test: testID{deploy, "TestChoiceOfImages"}, says: "host2 saves",
		},
		{
			name: "images: an image's one VOLUME is no data",
			file: images + "/record.go", from: "len(i.Config.Volumes) > 0", to: "len(i.Config.Volumes) > 1",
			test: testID{deploy, "TestVolumeOfAnImageIsData"}, says: "volume17",
		},
		{
			name: "images: another project's move of a tag counts as the user's",
			file: composeDir + "/imageplan/choice.go", from: "(move.Project != search.planner.project.Name || !move.Requested)", to: `move.Project == ""`,
			test: testID{deploy, "TestGeneratedImages"}, says: "but the user has asked for",
		},
		{
			name: "images: the previous image is removed",
			file: images + "/record.go", from: "needed[deployed.Previous] = true", to: "",
			test: testID{deploy, "TestTwentyReleases"}, says: "has 1 images",
		},
	}
}
