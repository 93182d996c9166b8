// Package lowmem keeps dnet's long-running programs responsive while containers fill the host's memory.
//
// On a host without swap, the kernel first evicts program code, and kills a process only much later. A daemon then waits for
// seconds while its code is read from disk again. Locking the code in memory prevents that, but makes the daemon a more
// likely victim of the OOM killer, so it needs a low OOM score too. On systems other than Linux every function does nothing.
package lowmem
