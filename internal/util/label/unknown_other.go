//go:build !dockerengine

package label

// tolerant is false outside Docker Engine, so a Decoder rejects unknown options.
const tolerant = false
