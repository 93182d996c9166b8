// Package remotestore has the code shared by the etcd, Consul and ZooKeeper stores: address parsing, options, a
// transaction that buffers writes, and retries while servers are unavailable.
package remotestore
