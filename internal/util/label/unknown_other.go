//go:build !dockerengine

package label

// tolerant drops options that are not known, in place of refusing them.
const tolerant = false
