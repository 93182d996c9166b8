// Package perpacket finds firewall rules that need to see every packet of a flow, such as rate limits. The flow cache would
// break such rules. The package has a list of harmless expressions, and treats every other expression as a problem.
//
// On systems other than Linux it is empty.
package perpacket
