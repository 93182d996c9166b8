package imageplan

import (
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// DescribeStrayImage returns a note if a container runs the image that was deployed last, and the planned actions replace that
// with one that someone has put under the same tag on another host. The container is then not simply outdated. The result is
// empty otherwise, also for an image that only waits on the command's host, as after a build.
func (p *Planner) DescribeStrayImage(h *survey.Facts, service string, container survey.Container) string {
	use := images.Use{Service: service}
	name := p.project.ImageOf(service)
	provide, _ := p.findProvideAction(h, name)

	deployed := h.Images.OfContainer(container)
	source := p.FindHost(provide.From)
	if deployed == nil || source == nil || source == h || !IsDeployed(h, use, deployed) {
		return ""
	}

	stray := source.Images.FindVersion(provide.Version.Image)
	if stray == nil || stray.Same(deployed) || !IsDeployed(source, use, deployed) {
		return ""
	}
	isRunning := slices.ContainsFunc(source.ContainersOf(p.project, service), func(c survey.Container) bool { return c.HasImage(stray) })
	if source == p.own && !isRunning {
		return ""
	}

	note := fmt.Sprintf("%s has the image %s under the tag %s, which is not the deployed one; the next up would give it to service %q on all its hosts",
		source.Name, images.ShortID(stray.ID), name, service)
	if kept := source.Images.FindVersion(deployed.Fingerprint()); kept != nil {
		note += fmt.Sprintf("; to keep the deployed image, first run on %s: %s", source.Name, shellcmd.Line("docker tag", images.ShortID(kept.ID), name))
	}

	return note
}
