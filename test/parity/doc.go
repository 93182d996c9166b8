// Package parity does the same on Docker's own bridge on one host and on an overlay network across two, and compares what
// containers and outside clients then see. It has tests only.
//
// TestTable has a row for everything that Docker and Compose can say about a network, and TestSequences plays seeded sequences of
// commands and outages. They are the parts "table" and "twins" of `make long`.
package parity
