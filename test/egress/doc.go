// Package egress tests egress policies with packets and DNS queries, and has their benchmarks. Clusters and container runtimes are in
// test/scenario.
package egress
