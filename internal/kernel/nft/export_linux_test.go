package nft

import "errors"

// LimitBuffers gives the socket the buffers that it gets in a user namespace if net.core.wmem_max and rmem_max have that value.
func (f *Filter) LimitBuffers(bytes int) error {
	return errors.Join(f.raw.SetWriteBuffer(bytes), f.raw.SetReadBuffer(bytes))
}

// LimitWithoutKernelSupport asks for a connection limit with a rule that the kernel refuses with ENOENT, as it does an expression
// that it lacks.
func (f *Filter) LimitWithoutKernelSupport(limit int) {
	f.options.ConnectionLimit = func() int { return limit }
	f.settleLimit(func(limit int) []chain {
		return append(limitChains(limit), chain{name: "missing", rules: []rule{static("missing", transport(), inSet("missing"))}})
	})
}
