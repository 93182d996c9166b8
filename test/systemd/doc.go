// Package systemd boots three hosts with systemd, Docker and podman, installs the deb on them, and runs the manual's
// commands. It has tests only, which `make long ONLY=systemd-compose,systemd-upgrade,packages/manual` runs. The hosts get
// dnet only as the deb.
//
// # The first path
//
// TestApplicationOnOneServer runs the commands of docs/guides/application.md and of the guides that follow it, on a machine
// without root, outside the cluster. A stub stands in for make, and a second machine for the CI runner. Clients add notes
// and uploads throughout: no request may fail, and nothing may be lost. The test upgrades dnet to LIBNETWORK_NEXT_DEB, a
// build of the same source with a higher version.
//
// TestApplication runs the README's commands, from one server to three, and then the guides on hosts and data.
// TestApplicationRestored loses the host that both builds and has the data, restores a backup, and lets that host return.
// TestApplicationBackedUp lets the manual's timers take backups, and restores one on a new server whose port is probed.
//
// TestTraefik and TestCaddy follow the HTTPS guide, on a LAN where the certificate authority's name resolves to Pebble, an
// ACME test server. The proxies and Prometheus come from conda-forge.
//
// # Other guides
//
// TestManual runs the commands of the tutorials in order, on hosts with the newest container runtimes.
// TestManualOnStockDebian repeats the test with Debian 13's own runtimes, and skips dnet compose.
//
// TestFailover runs the commands of docs/guides/failover.md. While clients write, it cuts each host's power and the
// primary's network, and updates PostgreSQL. Its images have Debian's Patroni, etcd, Redis and HAProxy, so their apt-get
// only checks the packages' names.
package systemd
