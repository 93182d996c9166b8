package keylock

import "sync"

// Mutex is a lock that is held across requests to the cluster store. Virtual time (testing/synctest) passes while a goroutine waits
// for it, which it does not with a sync.Mutex. The zero value is unlocked.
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
