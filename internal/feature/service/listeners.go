package service

import (
	"context"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
)

// kindListeners is the core.Scope.Kind of the rules for a sandbox's Runtime.Translations.
const kindListeners = "the translated ports of a container"

func hasTranslations(sb *cnm.Sandbox) bool { return sb != nil && len(sb.Runtime.Translations) > 0 }

// followTranslations writes the rules of the changed sandboxes that have translations, or have just lost them.
func (f *Feature) followTranslations(v *cnm.View, c *cnm.Change) {
	ids := slices.DeleteFunc(c.SandboxIDs(), func(id string) bool { return !hasTranslations(v.Sandbox(id)) })
	for _, p := range c.Sandboxes {
		if hasTranslations(p.Was) && !hasTranslations(p.Is) {
			ids = append(ids, p.Was.ID)
		}
	}

	for _, id := range ids {
		c.AfterUnlock(func(ctx context.Context) {
			if err := f.writeTranslations(ctx, id); err != nil {
				f.Core.Queue.Add(kindListeners, id) // retry in the background
			}
		})
	}
}

// writeTranslations installs a sandbox's DNAT rules (Runtime.Translations) in its namespace, and has the core keep them
// in place. It ignores a failure if the container has exited.
func (f *Feature) writeTranslations(ctx context.Context, sandboxID string) error {
	err := f.Core.Keep(ctx, core.Scope{Kind: kindListeners, ID: sandboxID}, func(v *cnm.View) (core.Kept, error) {
		sb := v.Sandbox(sandboxID)
		if sb == nil || sb.NamespacePath() == "" {
			return core.Kept{}, nil
		}
		return core.InSandbox(sb, netstate.Listeners{Translations: cnm.TranslationsOf(v, sb)}), nil
	})
	if err != nil && f.Core.Ended(ctx, sandboxID) {
		return nil
	}
	return err
}
