// Package ipvs re-exports github.com/moby/ipvs, the client for Linux's IP Virtual Server, which lived at this import
// path until 2020. New programs should import it directly.
package ipvs
