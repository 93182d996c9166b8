package deploy

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// A checkout contains Compose and env files both for development and for the hosts. The checks in this file catch a forgotten
// flag that would deploy the wrong ones.

// describeSelection returns the files that the command uses, for the record. It returns nil for a command without files.
func (j *job) describeSelection() *versions.Selection {
	if !j.project.HasFiles() {
		return nil
	}

	top := j.source.WorkingDir
	if j.source.selection.HasFile {
		top = filepath.Dir(j.source.selection.Path)
	}
	toRelative := func(path string) string {
		absolute, _ := filepath.Abs(path) // the project has been loaded, so there is a current directory
		relative, _ := filepath.Rel(top, absolute)
		return relative
	}

	described := &versions.Selection{Target: j.source.selection.Target, Files: lists.Map(j.project.UserFiles(), toRelative)}
	described.AreFound = !j.source.namesFiles

	envFiles := lists.Map(j.source.EnvFiles, toRelative)
	isDefault := slices.Equal(envFiles, []string{toRelative(filepath.Join(j.source.WorkingDir, ".env"))})
	if j.source.selection.NamesEnvFiles() && !isDefault {
		described.EnvFiles = envFiles
	}

	return described
}

// explainOtherSelection says how the command's environment and files differ from those of the last deployment. It returns ""
// if they do not, or if lines of compose.hosts have chosen them.
func (j *job) explainOtherSelection(record *versions.Record) string {
	now := j.describeSelection()
	if now == nil || record == nil || record.Selection == nil {
		return ""
	}

	deployed := record.Selection
	if deployed.Target != now.Target {
		return fmt.Sprintf("the last deployment of project %s had %s, but this command has %s",
			j.project.Name, describeFlags("--target", strings.Fields(deployed.Target)), describeFlags("--target", strings.Fields(now.Target)))
	}

	used := j.source.selection.UsedLines
	written, _ := j.source.selection.File.ParseSelectors() // the project has been loaded with them

	var before, after, lines []string
	compare := func(flag string, ofDeployment, ofCommand, writtenLines []string) {
		if versions.AreSameFiles(ofDeployment, ofCommand) {
			return
		}

		before = append(before, describeFlags("--"+flag, ofDeployment))
		after = append(after, describeFlags("--"+flag, ofCommand))
		if len(writtenLines) == 0 {
			lines = append(lines, lists.Map(ofDeployment, func(path string) string { return "project: " + flag + " " + path })...)
		}
	}

	// On the host that deployed last, Compose may find other files because an override or .env has changed. That is no forgotten flag.
	areBothFound := deployed.AreFound && now.AreFound && j.followsOwnDeployment(record)
	if len(used.Files) == 0 && !j.runsTask(record) && !areBothFound {
		compare("file", deployed.Files, now.Files, written.Files)
	}
	if len(used.EnvFiles) == 0 {
		compare("env-file", deployed.EnvFiles, now.EnvFiles, written.EnvFiles)
	}
	if len(before) == 0 {
		return ""
	}

	text := fmt.Sprintf("the last deployment had %s, but this command has %s", strings.Join(before, " and "), strings.Join(after, " and "))
	if len(lines) == 0 {
		return text
	}

	return fmt.Sprintf("%s; to make every command use the deployed files, add to %s:\n%s", text, j.project.FileName(), strings.Join(lines, "\n"))
}

// describeFlags returns a flag with each of its values, or says that it is missing.
func describeFlags(flag string, values []string) string {
	if len(values) == 0 {
		return "no " + flag
	}

	return lists.CommandLine(plan.RepeatFlag(flag, values)...)
}

// runsTask reports whether the command is "run" with named Compose files, for a service that is not part of the deployed project.
func (j *job) runsTask(record *versions.Record) bool {
	return j.typedVerb == "run" && j.source.namesFiles && record.Outline != nil && !project.OutlineHasService(*record.Outline, j.options.Args[0])
}

// checkSelection compares the command's environment and files with those of the last deployment. If they differ, it returns
// a plan with a question for "up", and an error for the other verbs.
func (j *job) checkSelection(record *versions.Record) (plan.Plan, error) {
	var checked plan.Plan
	if j.options.Kind == plan.Restore {
		return checked, nil
	}

	if err := j.checkOverride(record, &checked); err != nil {
		return checked, err
	}

	if j.typedVerb == "up" {
		for _, variable := range j.source.selection.ListIgnored(j.source.Project) {
			checked.Note("note: %s of .env is not used, because %s selects the project", variable, j.project.FileName())
		}

		known := j.project.Services.GetProfiles()
		for _, profile := range j.source.selection.UsedLines.Profiles {
			if profile != "*" && !slices.Contains(known, profile) {
				return checked, project.Invalidf("%s: no service has the profile %q; %s", j.project.FileName(), profile, spelling.Hint(profile, known))
			}
		}
	}

	difference := j.explainOtherSelection(record)
	switch {
	case difference == "":
	case j.typedVerb == "up":
		checked.Warn("%s", difference)
		checked.Ask("Deploy with this command's files instead?")
	default:
		return checked, cnm.E("", cnm.Conflict, errors.New(difference))
	}

	return checked, nil
}
