package nft

import "errors"

// LimitBuffers gives the socket the buffers that it gets in a user namespace if net.core.wmem_max and rmem_max have that value.
func (f *Filter) LimitBuffers(bytes int) error {
	return errors.Join(f.raw.SetWriteBuffer(bytes), f.raw.SetReadBuffer(bytes))
}
