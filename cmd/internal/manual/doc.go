// Package manual checks the settings and flags that the manual names against the programs. It has
// tests only.
package manual
