//go:build dockerengine

package label

// tolerant makes a Decoder ignore unknown options. Docker users give networks their own options, which Docker's drivers
// ignore.
const tolerant = true
