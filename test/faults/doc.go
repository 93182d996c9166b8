// Package faults is a catalogue of what people get wrong and what breaks, played on real daemons. For each fault, doctor must name
// the cause first, why must not say that a lost packet arrives, and a command that doctor advises must cure it. The package has
// tests only, which `make long ONLY=faults` runs. To play one fault:
//
//	sudo LIBNETWORK_LONG=1 go test -v ./test/faults -run 'TestFaults//ufw'
package faults
