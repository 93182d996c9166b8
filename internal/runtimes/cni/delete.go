package cni

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// delete removes an attachment, and the container's sandbox too if that was its last attachment. A missing attachment
// is not an error. The attachment is looked up by container and interface name alone, because after a configuration
// change the runtime knows the network only by its new name.
func (b *backend) delete(ctx context.Context, k key) error {
	sb, err := b.sandbox(ctx, k.container)
	if err != nil {
		return err
	}
	if sb != nil && !slices.ContainsFunc(sb.Endpoints, func(e httpapi.Endpoint) bool { return keyOf(e.Labels) != k }) {
		return ignoreGone(b.deleteSandbox(ctx, sb.ID))
	}
	ep, err := b.endpoint(ctx, k)
	switch {
	case err != nil:
		return err
	case ep == nil:
		return b.withoutDaemon(ctx, func(own *backend) error { return own.delete(ctx, k) })
	}
	if err := ignoreGone(b.deleteEndpoint(ctx, ep.ID, forced())); err != nil || sb == nil {
		return err
	}
	// If that was the last attachment, delete the sandbox and any endpoints that the engine added to it.
	if sb, err = b.sandbox(ctx, k.container); err != nil || sb == nil || len(sb.Endpoints) > 0 {
		return err
	}
	return ignoreGone(b.deleteSandbox(ctx, sb.ID))
}

func ignoreGone(err error) error {
	if errors.Is(err, cnm.NotFound) {
		return nil
	}
	return err
}

// joined is like errors.Join, but keeps the first error's kind.
func joined(errs []error) error {
	err := errors.Join(errs...)
	if err == nil {
		return nil
	}
	for _, first := range errs {
		if first != nil {
			return cnm.E("", cnm.KindOf(first), err)
		}
	}
	return err
}

// collect implements the CNI command GC. It first deletes the attachments that are missing from the "valid" set. Then it
// deletes networks without endpoints, and kernel objects that libnetwork created but has no record of. It continues
// after errors. If the plugin uses a daemon, the daemon's other networks and containers are left alone.
func (b *backend) collect(ctx context.Context, valid map[key]bool) error {
	found, err := b.listEndpoints(ctx, labelContainer)
	if err != nil {
		return err
	}
	var attachments []key
	for _, ep := range found {
		ours := ep.Labels[labelPodman] == "" // skip podman's containers: it passes no list of valid attachments, and cleans up itself
		if ours && (ep.Network == b.conf.network.Name || ep.NetworkID == b.conf.network.Name) {
			attachments = append(attachments, keyOf(ep.Labels))
		}
	}
	errs := removeInvalid(attachments, valid, func(k key) error { return b.delete(ctx, k) })
	if b.own != nil {
		errs = append(errs, b.forgetDead(ctx))
	}
	errs = append(errs, b.withoutDaemon(ctx, func(own *backend) error { return own.collect(ctx, valid) }))
	release, err := b.lockDaemon(ctx) // keeps sweep from deleting a still empty network that a concurrent ADD has just created
	if err == nil {
		err = sweep(ctx, b)
		release()
	}
	return joined(append(errs, err, b.repairAll(ctx)))
}

// removeInvalid calls remove for each attachment that is missing from the set valid. It continues after errors, and
// returns them all.
func removeInvalid(attachments []key, valid map[key]bool, remove func(key) error) []error {
	var errs []error
	for _, k := range attachments {
		if k.container == "" || valid[k] {
			continue // an attachment without a container is not this plugin's
		}
		if err := remove(k); err != nil {
			errs = append(errs, fmt.Errorf("container %q, interface %q: %w", k.container, k.ifname, err))
		}
	}
	return errs
}

// forgetDead implements the keeper interface. It deletes each sandbox that this plugin created and whose network
// namespace no longer exists.
func (b *backend) forgetDead(ctx context.Context) error {
	all, err := b.listSandboxes(ctx, nil)
	if err != nil {
		return err
	}
	for _, sb := range all {
		switch ours := slices.ContainsFunc(sb.Endpoints, func(e httpapi.Endpoint) bool { return e.Labels[labelContainer] != "" }); {
		case ours:
			_, err = b.dropDead(ctx, &sb)
		case b.own != nil: // a sandbox without CNI endpoints was left behind by a DEL that was killed
			err = ignoreGone(b.deleteSandbox(ctx, sb.ID))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
