package placement

import (
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// minStopHookAtUpdate is the first Compose that runs a pre_stop hook when it recreates a container.
const minStopHookAtUpdate = "5.8"

// hookImageUses returns the images of a service's pre_start hooks, except for the service's own.
func (p *Placement) hookImageUses(service string) []ImageUse {
	var uses []ImageUse
	for i, hook := range p.services[service].PreStart {
		if hook.Image != "" && images.Normalize(hook.Image) != images.Normalize(p.ImageOf(service)) {
			uses = append(uses, ImageUse{Use: images.HookUse(service, i), Name: hook.Image})
		}
	}

	return uses
}

// runsStopHookAtUpdate reports whether Compose may run a pre_stop hook of a service before it creates the new container.
// The hook would shut down the old container, which is to serve during a start-first update and after its failure.
func (p *planner) runsStopHookAtUpdate(service string) bool {
	hasNumber := strings.Contains(p.ComposeVersion, ".") // some builds report "dev"
	isKnownToBeOlder := hasNumber && isVersionBefore(p.ComposeVersion, minStopHookAtUpdate)

	return len(p.services[service].PreStop) > 0 && !isKnownToBeOlder
}

// checkHookPartners returns an error if a pre_start hook refers to the namespaces or volumes of a service of another
// host, and its service does not.
func (p *Placement) checkHookPartners(s types.ServiceConfig) error {
	for _, hook := range s.PreStart {
		for _, partner := range sharedServicesOf(types.ServiceConfig{ContainerSpec: hook.ContainerSpec}) {
			isElsewhere := slices.ContainsFunc(p.hostsByService[s.Name], func(host string) bool { return !p.IsPlacedOn(host, partner) })
			if isElsewhere && !slices.Contains(sharedServicesOf(s), partner) {
				return fmt.Errorf("a pre_start hook of service %q shares a namespace or volumes with %q; give both the same hosts",
					s.Name, partner)
			}
		}
	}

	return nil
}
