// Package plugin finds and calls plugins that speak Docker's plugin protocol: programs that serve methods such as
// NetworkDriver.Join as JSON over HTTP, usually on a local socket. It knows only the protocol; drivers/remote and
// ipams/remote know what the methods mean.
//
// A [Registry] finds plugins by name in directories. A [Plugin] is a handle that outlives restarts of the plugin's
// process: it is activated on first use, and again after each restart.
//
// Plugins get no more trust than needed. A socket, or a file that names one, is used only if nobody other than root and
// this process's user could have created it. Each reply is limited in size and time.
package plugin
