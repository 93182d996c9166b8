package keylock

import "sync"

// Mutex is a lock for code that holds it across requests to the cluster store. Unlike sync.Mutex, it lets the virtual
// clock of testing/synctest advance while a goroutine waits for it. The zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{}
}

// Lock waits until the mutex is free, and takes it.
func (m *Mutex) Lock() {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	m.held <- struct{}{}
}

// Unlock frees the mutex.
func (m *Mutex) Unlock() { <-m.held }
