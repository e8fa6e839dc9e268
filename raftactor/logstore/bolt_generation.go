package logstore

import "fmt"

// RaiseGeneration makes a higher generation durable, as if the store had been opened again. It is
// for a directory that is about to replace one whose clock was ahead, and fails once the store has
// been written to.
func (s *bolt) RaiseGeneration(generation uint64) error {
	return s.await(boltJob{generation: max(generation, 1)})
}

func (s *bolt) raiseGeneration(generation uint64) error {
	if s.identity.ClusterID != "" || len(s.index.groups) > 0 || generation <= s.identity.Generation {
		return fmt.Errorf("%w: generation %d can't follow %d, or the directory is in use", errIdentity, generation, s.identity.Generation)
	}
	s.mu.Lock()
	s.identity.Generation, s.identity.PreviousGeneration = generation, s.identity.Generation
	s.mu.Unlock()
	return recoverDamage(s.beginGeneration)
}
