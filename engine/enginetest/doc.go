// Package enginetest gives a test several hosts on a private network, and cuts and heals the links between them. It needs
// Linux, but neither root nor a container runtime, and does not change the machine's network.
//
//	func TestMain(m *testing.M) { enginetest.Main(m) }
//
//	func TestFailover(t *testing.T) {
//		network := enginetest.NewNetwork(t)
//		primary, replica := network.AddHost("primary"), network.AddHost("replica")
//		primary.Start("./server")
//		replica.Start("./server", "-follow", "primary:7000")
//
//		network.Partition(primary)
//		// The replica takes over.
//		network.Heal()
//	}
//
// A failure ends the test with Fatal, so call the package's functions and methods from the test's goroutine. The methods of
// the embedded [engine.Container], such as DialContext and Listen, return errors and work from any goroutine.
package enginetest
