// Package fileowner finds out the owner of a file.
package fileowner
