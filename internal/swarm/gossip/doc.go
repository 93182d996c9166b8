// Package gossip makes this node a member of a gossip cluster. It runs the database of package networkdb with the keys
// from the cluster manager, joins the networks that exist on this node, and exchanges their endpoints with other nodes.
//
// It uses the endpoint_table records of Docker's networking library, so that it can share endpoints with Docker
// Engines.
package gossip
