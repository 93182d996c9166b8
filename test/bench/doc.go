// Package bench has the benchmarks of the whole library.
package bench
