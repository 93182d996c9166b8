// Package systemd boots three hosts with systemd, Docker and podman, installs the deb on them, and types
// the manual. It has tests only, which `make long ONLY=systemd` runs.
package systemd
