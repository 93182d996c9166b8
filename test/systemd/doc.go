// Package systemd boots three hosts with systemd, Docker and podman, installs the deb on them, and types
// docs/guides/compose-quadlet.md. It has tests only, which `make long ONLY=systemd` runs.
package systemd
