// Package config holds the configuration of a controller, built from the options passed to libnetwork.New or read from
// dnet's TOML file.
//
// An option with invalid input never panics and is never ignored: [Config.Validate], which New calls, returns an error
// for it. Later options override earlier ones.
package config
