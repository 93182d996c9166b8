// Command readme_test is a verbatim copy of the first program in docs/library/legacy-api.md, which creates a bridge
// network with one container. It needs root, and no dnet daemon may be using the same data directory.
package main
