// Package cluster connects the library to your own cluster manager, as Docker does with Swarm. The manager assigns network IDs,
// subnets and addresses, and nodes exchange their endpoints by gossip.
//
// # Joining
//
// Call the controller's SetClusterProvider and SetKeys. While the [Provider] reports the node as an agent or manager, it gossips on
// port 7946 of GetListenAddress, and finds peers through GetRemoteAddressList. It publishes its endpoints on global networks in
// Docker's endpoint_table format, and resolves those of other nodes. AgentInitWait waits for the join, and NetworkInfo.Peers lists a
// network's nodes. If a network is also in a shared store, the store takes precedence.
//
// An overlay network created with NetworkOptionDynamic interoperates with Docker. The manager supplies its VNI
// (com.docker.network.driver.overlay.vxlanid_list), subnets and endpoint addresses (CreateOptionIpam). VXLAN uses
// GetDataPathAddress and UDP port 4789, or the port set by overlayutils.ConfigVXLANUDPPort.
//
// # Keys
//
// SetKeys takes all keys, in any order. The node does not join before the first call, and an empty list disables encryption.
// Turning encryption on or off makes the node leave briefly. Rotate keys on every node, by subsystem:
//
//   - networking:gossip: the second-oldest key encrypts, and all keys decrypt. A rotation takes three calls: add the new key, make
//     it the second-oldest, and drop the old one.
//   - networking:ipsec: ESP with AES-GCM, for networks with the option "encrypted", whatever its value. A rotation is one call that
//     adds the new key and drops the oldest. A node that has missed rotations takes the whole set.
package cluster
