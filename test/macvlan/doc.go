// Package macvlan tests macvlan and ipvlan networks with packets.
package macvlan
