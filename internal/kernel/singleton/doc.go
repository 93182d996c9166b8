// Package singleton runs one instance of a program that outlives the process that starts it.
package singleton
