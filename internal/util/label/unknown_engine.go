//go:build dockerengine

package label

// tolerant drops options that are not known. Users of Docker give networks options of their own, which drivers there ignore.
const tolerant = true
