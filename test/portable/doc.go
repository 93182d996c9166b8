// Package portable tests the controller of systems other than Linux. On Linux the tests inject its host.
package portable
