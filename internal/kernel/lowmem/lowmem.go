// Package lowmem keeps dnet's long-running programs responsive while containers fill the host's memory.
//
// Without swap, the kernel first drops the pages of programs, and kills a process only much later. A daemon then waits
// for the disk for seconds. Locked pages prevent that, but make the daemon a larger target for the OOM killer, so it
// needs a low OOM score too. On systems other than Linux every function does nothing.
package lowmem
