// Package singleton runs a background program, and ensures that only one instance of it is running. The program keeps
// running after the calling process exits.
package singleton
