package cni

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// delete takes an attachment away, and the sandbox with the last one, in one request if that is all
// that the container has. It is no error if there is nothing. The container and the interface's name
// are enough to find it: a runtime that has read a changed configuration knows the network by its new
// name only.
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
	// With the last attachment go endpoints that the engine has added to the sandbox.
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

// joined is errors.Join that keeps the kind of the first.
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

// collect takes away what no valid attachment owns, then networks that nothing is attached to, and
// then what bears the engine's mark without a record. One trouble does not keep it from the rest. A
// daemon has networks and containers of others, which it leaves alone.
func (b *backend) collect(ctx context.Context, valid map[key]bool) error {
	found, err := b.listEndpoints(ctx, labelContainer)
	if err != nil {
		return err
	}
	var attachments []key
	for _, ep := range found {
		ours := ep.Labels[labelPodman] == "" // podman has no list, and takes its containers away itself
		if ours && (ep.Network == b.conf.network.Name || ep.NetworkID == b.conf.network.Name) {
			attachments = append(attachments, keyOf(ep.Labels))
		}
	}
	errs := removeInvalid(attachments, valid, func(k key) error { return b.delete(ctx, k) })
	if b.own != nil {
		errs = append(errs, b.forgetDead(ctx))
	}
	errs = append(errs, b.withoutDaemon(ctx, func(own *backend) error { return own.collect(ctx, valid) }))
	release, err := b.lockDaemon(ctx) // an ADD may have made a network that is empty yet
	if err == nil {
		err = sweep(ctx, b)
		release()
	}
	return joined(append(errs, err, b.repairAll(ctx)))
}

// removeInvalid takes away attachments that are not valid. One trouble does not keep it from
// the rest.
func removeInvalid(attachments []key, valid map[key]bool, remove func(key) error) []error {
	var errs []error
	for _, k := range attachments {
		if k.container == "" || valid[k] {
			continue // the former are not of this plugin's making
		}
		if err := remove(k); err != nil {
			errs = append(errs, fmt.Errorf("container %q, interface %q: %w", k.container, k.ifname, err))
		}
	}
	return errs
}

// forgetDead implements keeper.
func (b *backend) forgetDead(ctx context.Context) error {
	all, err := b.listSandboxes(ctx, nil)
	if err != nil {
		return err
	}
	for _, sb := range all {
		switch ours := slices.ContainsFunc(sb.Endpoints, func(e httpapi.Endpoint) bool { return e.Labels[labelContainer] != "" }); {
		case ours:
			_, err = b.dropDead(ctx, &sb)
		case b.own != nil: // of a DEL that was killed
			err = ignoreGone(b.deleteSandbox(ctx, sb.ID))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
