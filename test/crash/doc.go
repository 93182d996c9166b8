// Package crash tests recovery from failed steps, killed processes and handovers.
package crash
