package deploy

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/internal/command"
)

// findUnnamedOverride returns the path of a checkout's compose.override.yaml if Compose has loaded it although neither
// --file nor COMPOSE_FILE names it. Otherwise it returns "".
func findUnnamedOverride(call command.ComposeCall, p *project) string {
	checkout := p.placement.Checkout
	if checkout == nil || len(call.Files) > 0 || len(p.Listed) > 0 || len(checkout.ComposeFiles) < 2 {
		return ""
	}

	return checkout.ComposeFiles[1]
}

// approveOverride keeps the settings for a developer's own machine from reaching the hosts by accident. "up" asks. The
// other verbs that create containers or images have no questions, so they refuse.
func (j *job) approveOverride(ctx context.Context) error {
	if j.unnamedOverride == "" || !slices.Contains([]string{"up", "run", "build"}, j.options.verb) {
		return nil
	}

	base := j.project.Files[0]
	problem := fmt.Sprintf("%s often has settings for development; --file %s or COMPOSE_FILE would leave it out",
		filepath.Base(j.unnamedOverride), filepath.Base(base))

	if j.options.verb != "up" {
		return invalidf("%s; to use it on the hosts, name both files", problem)
	}

	return j.approve(ctx, &placement.Plan{Questions: []string{problem + ". Deploy it too?"}})
}

// checkReaders warns if a service does not run as root, and its user may be unable to read a mounted file.
func (e *executor) checkReaders(a placement.CheckReaders) {
	user := a.User
	if image := e.findServiceImage(e.fleet.findHost(a.Host), a.Service); user == "" && image != nil {
		user = image.Config.User
	}

	for _, file := range a.Files {
		if mayBeDenied(user, file) {
			e.warnOnce("service %q runs as user %q, and may be unable to read %q, which belongs to user %d on the hosts; "+
				"to let it, run: %s", a.Service, user, file.Path, file.UID, file.Remedy)
			return // one example is enough
		}
	}
}

// mayBeDenied reports whether a container's user, as in USER[:GROUP], may lack the right to read a private file.
func mayBeDenied(user string, file placement.PrivateFile) bool {
	const groupMayRead = 0o040

	name, group, _ := strings.Cut(user, ":")
	if name == "" || name == "root" || name == "0" {
		return false
	}
	if group == strconv.Itoa(file.GID) && file.Mode&groupMayRead != 0 {
		return false
	}

	uid, err := strconv.Atoi(name)
	if err != nil { // only the image knows the ID, which may well be that of the login
		return file.UID == 0
	}

	return uid != file.UID
}
