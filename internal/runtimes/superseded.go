package runtimes

import (
	"context"
	"net/url"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// labelComposeHash is a label that Compose gives its containers. Unlike the project and the service, it is never an image's.
const labelComposeHash = "com.docker.compose.config-hash"

// mustStop reports whether a sandbox, which may be nil, belongs to a running Compose container that a deployment has left behind.
func (f *follower) mustStop(sb *cnm.Sandbox) bool {
	if f.runtimeOf(sb) != &f.docker || sb.Runtime.ID == "" || sb.Runtime.Labels[labelComposeHash] == "" {
		return false
	}
	if sb.Runtime.Labels[labelOneOff] == "True" { // it has the current definition, and may be a migration
		return false
	}
	return sb.Runtime.Health != healthStopped && cnm.IsSupersededHere(f.Engine.View(), sb)
}

// stopIfSuperseded has Docker stop a container that a deployment has left behind, in the background. The plugin refuses to start
// such a container, but only once this host knows: it may have been cut off, or have booted without quorum.
func (f *follower) stopIfSuperseded(ctx context.Context, id string) {
	if !f.mustStop(f.Engine.View().Sandbox(id)) {
		return
	}
	if _, isStopping := f.stopping.LoadOrStore(id, true); isStopping {
		return
	}

	f.group.Go(func() {
		defer f.stopping.Delete(id)

		retry := backoff.Backoff{First: firstPause, Max: maxPause}
		for sb := f.Engine.View().Sandbox(id); f.mustStop(sb) && ctx.Err() == nil; sb = f.Engine.View().Sandbox(id) {
			err := dockerapi.Post(ctx, f.docker.Client, "/containers/"+url.PathEscape(sb.Runtime.ID)+"/stop", struct{}{})
			if err == nil {
				f.Log.Warn("stopped a container that a deployment has left behind; run: dnet compose up", "container", sb.Called())
				return
			}

			f.Log.Debug("cannot stop a container that a deployment has left behind", "container", sb.Called(), "error", err)
			_ = backoff.Sleep(ctx, retry.Next())
		}
	})
}
