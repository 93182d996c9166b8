// Package scenario runs generated scenarios on real daemons in scratch hosts. After each step it compares the packets, the
// reference model and "dnet why". It has tests only.
package scenario
