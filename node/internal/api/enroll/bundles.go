package enroll

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// Limits of sealed bundles.
const (
	MaxBundles     = 64
	MaxBundleBytes = 16 << 10
	MaxLifetime    = 24 * time.Hour
)

// ErrTooManyBundles is returned by [Bundles.Put] if MaxBundles wait already.
var ErrTooManyBundles = errors.New("too many certificates wait to be fetched")

// Bundles keeps sealed bundles in memory until they are taken or expire. The zero value is empty. It is safe for concurrent use.
type Bundles struct {
	mu   sync.Mutex
	byID map[string]waitingBundle
}

type waitingBundle struct {
	sealed []byte
	expiry time.Time
}

// Put keeps a bundle for a limited time. A bundle with the same id is replaced.
func (s *Bundles) Put(id string, sealed []byte, now time.Time, lifetime time.Duration) error {
	switch {
	case len(id) == 0 || len(id) > 64:
		return fmt.Errorf("the id of the bundle has %d bytes, want 1 to 64", len(id))
	case len(sealed) == 0 || len(sealed) > MaxBundleBytes:
		return fmt.Errorf("the bundle has %d bytes, want 1 to %d", len(sealed), MaxBundleBytes)
	case lifetime <= 0 || lifetime > MaxLifetime:
		return fmt.Errorf("the token is valid for %v, want at most %v", lifetime, MaxLifetime)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for other, b := range s.byID {
		if now.After(b.expiry) {
			delete(s.byID, other)
		}
	}
	if _, exists := s.byID[id]; !exists && len(s.byID) >= MaxBundles {
		return fmt.Errorf("%w: %d, which is the limit", ErrTooManyBundles, MaxBundles)
	}
	if s.byID == nil {
		s.byID = make(map[string]waitingBundle)
	}
	s.byID[id] = waitingBundle{sealed, now.Add(lifetime)}
	return nil
}

// Take returns a bundle and removes it.
func (s *Bundles) Take(id string, now time.Time) ([]byte, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, ok := s.byID[id]
	delete(s.byID, id)
	if !ok || now.After(b.expiry) {
		return nil, false
	}
	return b.sealed, true
}
