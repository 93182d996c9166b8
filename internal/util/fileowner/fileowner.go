// Package fileowner reports the owner of a file.
package fileowner
