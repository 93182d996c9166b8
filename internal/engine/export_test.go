package engine

import "github.com/docker/libnetwork/internal/core"

// ReadyNamespaces is how many namespaces an engine makes in advance.
const ReadyNamespaces = readyNamespaces

// CoreOf returns the core that commits an engine's changes.
func CoreOf(e *Engine) *core.Core { return e.core }
