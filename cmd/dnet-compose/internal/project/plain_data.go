package project

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/internal/util/spelling"
)

// OptPlainData begins the option "plain-data=PATH" of a service in compose.hosts. It says that the mount at that path in the
// container holds ordinary files, such as uploads, which two versions of the service may use at once.
const OptPlainData = "plain-data"

// parsePlainData returns the path in an option "plain-data=PATH", or "" for any other word.
func parsePlainData(word string) string {
	if target, isOption := strings.CutPrefix(word, OptPlainData+"="); isOption && path.IsAbs(target) {
		return path.Clean(target)
	}

	return ""
}

// addPlainData adds the option "plain-data=PATH" from a service's line.
func (f *hostsFile) addPlainData(service, word string, line int) error {
	target := parsePlainData(word)
	if target == "" {
		return fmt.Errorf("option %q is invalid; want the path of a mount in the container, as in %s=/app/uploads", word, OptPlainData)
	}

	f.serviceOptions = append(f.serviceOptions, lineOption{key: service, option: OptPlainData + "=" + target, line: line})

	return nil
}

// checkPlainData returns an error if an option "plain-data=PATH" names no writable mount of its service.
func (p *Project) checkPlainData(o lineOption) error {
	target := parsePlainData(o.option)
	writable := listTargets(lists.Filter(p.Services[o.key].Volumes, HoldsData))
	if target == "" || slices.Contains(writable, target) {
		return nil
	}

	return lineError(p.FileName(), o.line, "service %q has no writable mount at %q under volumes; %s", o.key, target, spelling.Hint(target, writable))
}

func listTargets(mounts []types.ServiceVolumeConfig) []string {
	return lists.Map(mounts, func(v types.ServiceVolumeConfig) string { return path.Clean(v.Target) })
}

// IsPlainData reports whether compose.hosts declares the mount at a path in a service's containers as plain data.
func (f *hostsFile) IsPlainData(service, target string) bool {
	return f.HasServiceOption(service, OptPlainData+"="+path.Clean(target))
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

	options := lists.Map(p.listOtherData(s), func(target string) string { return OptPlainData + "=" + target })
	if len(options) == 0 || len(s.VolumesFrom) > 0 {
		return ""
	}

	return fmt.Sprintf("\nif its data is only files such as uploads, add this to %s, but never for a database, which it would corrupt: service %s: %s",
		p.FileName(), service, strings.Join(options, " "))
}
