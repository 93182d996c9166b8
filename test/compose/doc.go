// Package compose runs one set of Compose projects twice, on Docker's own bridge on one host and on dnet across three hosts, with the
// same assertions. Only the projects' networks: blocks differ. It has tests only, which `make long ONLY=runtimes/versions` runs.
package compose
