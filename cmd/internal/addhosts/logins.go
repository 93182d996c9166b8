package addhosts

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/httpapi"
)

// saveLogins replaces the daemon's list of logins with the text in $logins.
const saveLogins = `cd /var/lib/libnetwork
file=` + sshlogin.RememberedFile + `
printf %s "$logins" >"$file.new"
sync "$file.new"
mv "$file.new" "$file"`

// guessLogins returns the SSH destinations at which a host of the cluster may answer, the likeliest first.
func guessLogins(entry httpapi.Host) []sshlogin.Target {
	var targets []sshlogin.Target
	if target, err := sshlogin.Parse(entry.Login); err == nil {
		targets = append(targets, target)
	}

	for _, name := range []string{entry.Name, entry.Address.String()} {
		target, err := sshlogin.Parse(name)
		isBareHost := target == sshlogin.Target{Host: name} // a self-reported name must not choose a user or port
		if err == nil && isBareHost && !slices.Contains(targets, target) {
			targets = append(targets, target)
		}
	}
	return targets
}

// knownLogins returns the logins that the host's daemon knew at the survey, by host ID.
func (h *host) knownLogins() map[string]string {
	logins := make(map[string]string)
	for _, entry := range h.cluster {
		if entry.Login != "" {
			logins[entry.ID] = entry.Login
		}
	}
	return logins
}

// rememberLogins adds the logins of the command line to those that the inviter knows, and gives the list to each
// administrator host. The hosts are set up by now, so a failure is only a warning.
func (o Options) rememberLogins(ctx context.Context, f *fleet, p plan) {
	logins := p.inviter.knownLogins()
	for _, h := range f.hostsToSetUp() {
		if h.target == (sshlogin.Target{}) { // this machine needed no login
			continue
		}

		// A host that had no daemon at the survey has got its ID since.
		id, _, err := runScript(ctx, o.Shell, h.target, "dnet info --format 'id {{.ControllerID}}'", nil)
		if err != nil {
			o.Notef("warning: %s: the cluster cannot remember this login: %v\n", h.name, err)
			continue
		}

		// A login that now leads to this host no longer names an earlier one.
		maps.DeleteFunc(logins, func(_, login string) bool { return login == h.target.String() })
		id = strings.TrimPrefix(strings.TrimSpace(id), "id ")
		if p.mayHaveID(h, id) {
			logins[id] = h.target.String()
		}
	}

	script := "logins='" + sshlogin.FormatRemembered(logins) + "'\n" + saveLogins // the text has no quotes
	for _, h := range f.allHosts() {
		if h.err != nil || h.ownEntry().Worker || maps.Equal(h.knownLogins(), logins) {
			continue
		}
		if _, _, err := runScript(ctx, o.Shell, h.target, script, nil); err != nil {
			o.Notef("warning: %s cannot remember the hosts' logins: %v\n", h.name, err)
		}
	}
}

// mayHaveID reports whether the inviter's list of hosts allows that h has the ID that it reports. Otherwise a worker
// could attach its login to another host, which "dnet cluster rm" would then remove in its place.
func (p plan) mayHaveID(h *host, id string) bool {
	return !slices.ContainsFunc(p.inviter.cluster, func(entry httpapi.Host) bool {
		return entry.ID == id && entry.Address.IsValid() && entry.Address != p.addresses[h]
	})
}
