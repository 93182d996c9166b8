package project

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// These options of a service in compose.hosts have the form "OPTION=PATH". PATH is where the service's containers see a mount.
const (
	// OptPlainData says that the mount holds ordinary files, such as uploads, which two versions of the service may use at once.
	OptPlainData = "plain-data"
	// OptSharedData says that another project's service of the same name may write to the mount's source.
	OptSharedData = "shared-data"
	// OptOwnData says that each host may keep a separate copy of the mount's source. Without a path, it applies to all of the
	// service's mounts. Only stored records may use that form, and "up" refuses it.
	OptOwnData = "own-data"
)

var (
	mountOptions = []string{OptPlainData, OptSharedData, OptOwnData}
	// ownDataPath matches OptOwnData with its path.
	ownDataPath = regexp.MustCompile(OptOwnData + `=[^\s,]+`)
)

// FormatMountOption returns one of the options for the mount at a path in the container.
func FormatMountOption(option, target string) string { return option + "=" + path.Clean(target) }

// addMountOption adds a word of the form "OPTION=PATH" from a service's line.
func (f *hostsFile) addMountOption(service, word string, line int) error {
	option, target, _ := strings.Cut(word, "=")
	if word != OptOwnData {
		if !path.IsAbs(target) {
			return fmt.Errorf("option %q is invalid; want the path of a mount in the container, as in %s=/app/uploads", word, option)
		}
		word = FormatMountOption(option, target)
	}

	f.serviceOptions = append(f.serviceOptions, lineOption{key: service, option: word, line: line})

	return nil
}

// checkMountOption returns an error if an option of the form "OPTION=PATH" names no suitable mount of its service.
func (p *Project) checkMountOption(o lineOption) error {
	option, target, hasPath := strings.Cut(o.option, "=")
	if !hasPath || !slices.Contains(mountOptions, option) {
		return nil
	}

	kind, suits := "writable mount", HoldsData
	if option == OptOwnData { // a service that only reads the data may have this option too
		kind, suits = "named volume or bind mount", func(v types.ServiceVolumeConfig) bool { return v.Source != "" }
	}

	targets := listTargets(lists.Filter(p.Services[o.key].Volumes, suits))
	if slices.Contains(targets, target) {
		return nil
	}

	return lineError(p.FileName(), o.line, "service %q has no %s at %q under volumes; %s", o.key, kind, target, spelling.Hint(target, targets))
}

// AllowsSeparateCopies reports whether compose.hosts sets OptOwnData for a mount through which a service uses the given data.
func (p *Project) AllowsSeparateCopies(service string, data DataLocation) bool {
	return p.HasServiceOption(service, OptOwnData) || slices.ContainsFunc(p.Services[service].Volumes, func(v types.ServiceVolumeConfig) bool {
		return p.DataLocationOf(v) == data && p.HasServiceOption(service, FormatMountOption(OptOwnData, v.Target))
	})
}

// ExplainBareOwnData returns an error for each line of compose.hosts that uses OptOwnData without a path. The error suggests a
// replacement line.
func (p *Project) ExplainBareOwnData() (problems []error) {
	for _, bare := range lists.Filter(p.serviceOptions, func(o lineOption) bool { return o.option == OptOwnData }) {
		var words []string
		for _, o := range p.serviceOptions {
			if o.line == bare.line && o.option != OptOwnData {
				words = append(words, o.option)
			}
		}
		for _, target := range p.listOwnDataTargets(p.Services[bare.key]) {
			lists.AddOnce(&words, FormatMountOption(OptOwnData, target))
		}

		remedy := "remove the line, because the service has no data"
		if len(words) > 0 {
			remedy = fmt.Sprintf("replace that line in %s: service %s: %s", p.FileName(), bare.key, strings.Join(words, " "))
		}
		problems = append(problems, fmt.Errorf("%s:%d: %s needs the path of a mount; %s", p.FileName(), bare.line, OptOwnData, remedy))
	}

	return problems
}

// listOwnDataTargets returns the mounts for which a bare OptOwnData was probably meant. These are the ones to which the service
// writes. If there are none, they are the ones that it reads and that another service writes.
func (p *Project) listOwnDataTargets(s types.ServiceConfig) []string {
	named := lists.Filter(s.Volumes, func(v types.ServiceVolumeConfig) bool { return v.Source != "" && !p.IsConfiguration(p.SourcePath(v)) })
	if written := lists.Filter(named, p.HoldsHostLocalData); len(written) > 0 {
		return listTargets(written)
	}

	return listTargets(lists.Filter(named, func(v types.ServiceVolumeConfig) bool { return v.ReadOnly && p.HasWriter(v) }))
}

func listTargets(mounts []types.ServiceVolumeConfig) []string {
	return lists.Map(mounts, func(v types.ServiceVolumeConfig) string { return path.Clean(v.Target) })
}

// IsPlainData reports whether compose.hosts declares the mount at a path in a service's containers as plain data.
func (f *hostsFile) IsPlainData(service, target string) bool {
	return f.HasServiceOption(service, FormatMountOption(OptPlainData, target))
}

// listOtherData returns the paths of a service's writable mounts that are neither plain data nor configuration, and so may be a database.
func (p *Project) listOtherData(s types.ServiceConfig) []string {
	return listTargets(lists.Filter(s.Volumes, func(v types.ServiceVolumeConfig) bool {
		return p.HoldsDataNow(v) && !p.IsPlainData(s.Name, v.Target)
	}))
}

// SuggestPlainData returns a line, with a line break before it, that says how to declare a service's data as plain files. It
// returns "" if that would not help.
func (p *Project) SuggestPlainData(service string) string {
	s := p.Services[service]

	options := lists.Map(p.listOtherData(s), func(target string) string { return FormatMountOption(OptPlainData, target) })
	if len(options) == 0 || len(s.VolumesFrom) > 0 {
		return ""
	}

	return fmt.Sprintf("\nif its data is only files such as uploads, add this to %s, but never for a database, which it would corrupt: service %s: %s",
		p.FileName(), service, strings.Join(options, " "))
}
