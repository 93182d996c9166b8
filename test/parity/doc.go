// Package parity runs the same commands on Docker's own bridge on one host and on an overlay network across two hosts, and
// compares what containers and outside clients then see. It has tests only.
//
// TestTable has a row for every network setting of Docker and Compose. TestSequences runs random sequences of commands and
// outages. They are the parts "parity" and "parity-sequences" of `make long`.
package parity
