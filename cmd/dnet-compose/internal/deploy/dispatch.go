package deploy

import (
	"context"
	"fmt"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/internal/cnm"
)

// runAction carries out one action. Each of the following functions knows the actions of one phase, and passes the
// others on to the next.
func (e *executor) runAction(ctx context.Context, action placement.Action) error {
	hostName, _ := action.Describe() // "" for an action on the whole cluster, which gets a nil host

	return e.runPreparation(ctx, e.fleet.findHost(hostName), action)
}

// runPreparation handles the actions that stop no container.
func (e *executor) runPreparation(ctx context.Context, h *host, action placement.Action) error {
	switch a := action.(type) {
	case placement.CheckMove:
		return e.checkMove(ctx, a)
	case placement.Pull:
		return e.pullImages(ctx, h, a)
	case placement.Build:
		return e.buildImages(ctx, h, a)
	case placement.PullMounted:
		return e.pullMounted(ctx, h, a)
	case placement.ProvideImage:
		return e.provideImage(ctx, a)
	case placement.StageFiles:
		return e.stageFiles(ctx, h, a)
	case placement.CheckReaders:
		e.checkReaders(a)
		return nil
	case placement.RecordFiles:
		return e.recordFiles(ctx, a)
	case placement.CopyPinned:
		return e.copyPinned(ctx, h, a)
	case placement.CreateGateway:
		e.announce(a)
		return cnm.Wrap(h.Name+": create network "+cnm.GatewayNetwork, createGateway(ctx, h, a))
	case placement.CreateNetwork:
		return e.createNetwork(ctx, a)
	case placement.EndPreferLocal:
		return e.endPreferLocal(ctx, a)
	case placement.ApplyPolicies:
		return e.applyPolicies(ctx, a)
	case placement.WriteOverride:
		// If compose.hosts does not list the local host, the host is nil, and its name is "".
		newSavedOverride(e.console, e.project).write(e.fleet.findListedLocalHost().listedName(), e.options.Selectors)
		return nil
	default:
		return e.runRollout(ctx, h, action)
	}
}

// runRollout handles the actions that replace containers, wait for them, and record the result.
func (e *executor) runRollout(ctx context.Context, h *host, action placement.Action) error {
	switch a := action.(type) {
	case placement.VerifyImages:
		return e.verifyImages(ctx, a.Services)
	case placement.RemoveBridgeNetworks:
		return e.removeBridgeNetworks(ctx, h, a)
	case placement.Remove:
		return e.removeServices(ctx, h, a.Services)
	case placement.RemoveOrphans:
		return e.removeOrphans(ctx, h, a)
	case placement.InstallFiles:
		return e.installFiles(ctx, h, a)
	case placement.BeginRelease:
		return e.beginRelease(ctx)
	case placement.ConfirmRelease:
		e.confirmRelease()
		return nil
	case placement.MoveData:
		return e.moveData(ctx, a)
	case placement.CleanUpUpdate:
		return e.cleanUpUpdate(ctx, h, a)
	case placement.AwaitDependencies:
		return e.watcher.awaitDependencies(ctx, a.Dependencies)
	case placement.AwaitHealth:
		return e.awaitHealth(ctx, a)
	case placement.Start:
		return e.runGroup(ctx, a)
	case placement.Verify:
		return e.verify(ctx)
	default:
		return e.runTeardown(ctx, h, action)
	}
}

// runTeardown handles the actions of stop and down, and those that clean up after a deployment.
func (e *executor) runTeardown(ctx context.Context, h *host, action placement.Action) error {
	switch a := action.(type) {
	case placement.Stop:
		return e.stopEverywhere(ctx, a)
	case placement.TakeDown:
		return e.takeDown(ctx, h, a)
	case placement.Clear:
		return e.clearHost(ctx, h)
	case placement.DeleteServices:
		return e.deleteServices(ctx, a.Services)
	case placement.DeleteProject:
		return e.deleteProject(ctx, a)
	case placement.ForgetVersions:
		return e.forgetVersions(ctx, a)
	case placement.RetireImages:
		e.retireImages(ctx, a)
		return nil
	default:
		return cnm.E("", cnm.Internal, fmt.Errorf("unknown action %T", action))
	}
}
