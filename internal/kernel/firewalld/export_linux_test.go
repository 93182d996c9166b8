package firewalld

import "time"

// WithLimits returns the options with a function that replaces the time limit of each call to firewalld.
func (o Options) WithLimits(adjust func(method string, limit time.Duration) time.Duration) Options {
	o.adjustLimit = adjust
	return o
}
