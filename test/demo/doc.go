// Package demo tests scripts/demo, which `make demo` runs.
package demo
