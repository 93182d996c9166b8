package multihost

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
)

// hostConfig has the settings of a new container that tie it to a host.
type hostConfig struct {
	Binds, VolumesFrom            []string
	Mounts                        []struct{ Source string }
	NetworkMode, PidMode, IpcMode string
}

// refuseCreation returns the error for "docker run" and "docker create". It says how to run the command on the hosts
// that have the new container's volumes, or a container that it refers to.
func (d *Docker) refuseCreation(r *http.Request) error {
	const refusal = "this socket shows all hosts, and cannot choose one for a new container; "

	var body struct{ HostConfig hostConfig }
	if r.Body != nil {
		_ = json.NewDecoder(io.LimitReader(r.Body, maxAnswer)).Decode(&body) // the request is refused in any case
	}

	needed := d.findNeededHosts(r.Context(), body.HostConfig)
	var advice []string
	for _, h := range d.hosts {
		switch {
		case !slices.Contains(needed, h):
		case h.SSHCommand == "":
			advice = append(advice, "on "+h.Name+", outside \"dnet compose with\"")
		default:
			advice = append(advice, "on "+h.Name+", as in: "+h.SSHCommand+" docker run ...")
		}
	}

	if len(advice) == 0 {
		return errorf(http.StatusForbidden, "%suse docker compose run, or run docker outside \"dnet compose with\"", refusal)
	}
	return errorf(http.StatusForbidden, "%srun it where its volumes or containers are:\n%s", refusal, strings.Join(advice, "\n"))
}

// findNeededHosts returns the hosts that have a volume or a container to which the settings refer.
func (d *Docker) findNeededHosts(ctx context.Context, config hostConfig) []*host {
	var volumes []string // paths among them match no volume
	for _, bind := range config.Binds {
		source, _, _ := strings.Cut(bind, ":")
		volumes = append(volumes, source)
	}
	for _, mount := range config.Mounts {
		volumes = append(volumes, mount.Source)
	}

	// After an error, the advice only names fewer hosts.
	lists, _ := askAll(ctx, d, func(ctx context.Context, h *host) ([]*host, error) {
		list, err := get[volumeList](ctx, h, "/volumes")
		if slices.ContainsFunc(list.Volumes, func(v object) bool { return slices.Contains(volumes, field[string](v, "Name")) }) {
			return []*host{h}, err
		}
		return nil, err
	})
	hosts := slices.Concat(lists...)

	references := slices.Clone(config.VolumesFrom)
	for _, mode := range []string{config.NetworkMode, config.PidMode, config.IpcMode} {
		if reference, joins := strings.CutPrefix(mode, "container:"); joins {
			references = append(references, reference)
		}
	}
	for _, reference := range references {
		reference, _, _ = strings.Cut(reference, ":") // ":ro" may follow
		if c, err := d.findContainer(ctx, reference, anyReplica); err == nil {
			hosts = append(hosts, c.host)
		}
	}

	return hosts
}
