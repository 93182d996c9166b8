// Package driverapi defines the network driver interfaces, data types and errors of the legacy API and the plugin
// protocol.
//
// This library's own drivers implement cnm.Driver instead; these interfaces exist for code that was written against
// them.
package driverapi
