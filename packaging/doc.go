// Package packaging holds the files that a distribution ships with the binaries: systemd units, an example
// configuration, a CNI configuration list, and the files that a container engine needs to run the plugin. Its tests
// check these files and the deb, rpm and tarball.
package packaging
