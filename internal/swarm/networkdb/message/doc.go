// Package message defines and encodes the messages that networkdb nodes exchange.
//
// The encoding is Protocol Buffers version 3, with the field numbers of Docker's networking library, so that both can
// share a cluster. Unknown fields are skipped, and absent ones are zero. [Digest] is our extension, in a field that
// other implementations skip.
//
// Decoding never trusts a length: a malformed message is an error of kind cnm.Invalid, and allocation is bounded by the
// size of the input. Decoded byte slices alias the input; decoded strings do not.
package message
