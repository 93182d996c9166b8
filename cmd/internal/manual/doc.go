// Package manual contains only tests. They check that the settings and flags mentioned in the manual exist in the
// programs.
package manual
