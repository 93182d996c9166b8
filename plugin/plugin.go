// Package plugin finds and calls Docker plugins.
//
// Deprecated: A controller calls network and IPAM plugins itself: name the plugin as the driver.
package plugin

import "github.com/docker/libnetwork/internal/plugin"

// DefaultCallTimeout and DefaultRetryFor are the default values of fields in Options. NotImplemented is the error for a
// call to a method that the plugin does not implement.
const (
	DefaultCallTimeout = plugin.DefaultCallTimeout
	DefaultRetryFor    = plugin.DefaultRetryFor
	NotImplemented     = plugin.NotImplemented
)

// These aliases are the types for finding and calling plugins. A Registry looks up a Plugin by its name.
//
//nolint:revive // each type is documented where it is defined
type (
	Plugin   = plugin.Plugin
	Client   = plugin.Client
	Options  = plugin.Options
	Registry = plugin.Registry
	Error    = plugin.Error
)

// New returns a registry, which the caller must close.
func New(options Options) *Registry { return plugin.New(options) }

// ValidName reports whether name is a valid plugin name.
func ValidName(name string) bool { return plugin.ValidName(name) }

// MayHaveHappened reports whether the plugin may have carried out a call that failed.
func MayHaveHappened(err error) bool { return plugin.MayHaveHappened(err) }

// Unsettled wraps the error of a failed plugin call to say that the plugin may nevertheless have carried out the call.
// MayHaveHappened returns true for the result.
func Unsettled(err error) error { return plugin.Uncertain(err) }

// Settled marks an error so that MayHaveHappened returns false. Use it after undoing the failed call.
func Settled(err error) error { return plugin.Certain(err) }
