// Package portable tests the controller of systems other than Linux. On Linux the tests inject its host. They also run as a
// Windows binary under Wine, started by test/plugins/mesh.
package portable
