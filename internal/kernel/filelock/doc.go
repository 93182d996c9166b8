// Package filelock provides an exclusive lock between processes, using flock(2). Waiting processes get the lock in
// order of arrival, without polling. The lock is released when its holder exits, however that happens.
//
// On systems other than Linux every function returns an error of kind Unsupported.
package filelock
