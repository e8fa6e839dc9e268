package testkit

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"
)

// This file fails the tests that pass only because they haven't reached what they are meant to test.

const (
	// searchedSeeds is how far a run goes to see each [World.Sometimes] true.
	searchedSeeds = 200
	// chosenSeeds is the least number of seeds that must show all of them if the user has chosen the first one. Fewer are
	// a look at a failure.
	chosenSeeds = 20
	// conclusiveClients is how many clients must have failed, without any success, before further seeds are pointless.
	conclusiveClients = 100
)

// demandingSeeds returns the least number of seeds with which a run requires each [World.Sometimes].
func demandingSeeds() int {
	if isSet("testkit.seed") {
		return cmp.Or(*demandFlag, chosenSeeds)
	}
	return cmp.Or(*demandFlag, 1)
}

// requireReached runs further seeds until all names have been true, because a rare event can miss the first seeds by chance.
func requireReached(t *testing.T, s Scenario, never []string, count int, seeds iter.Seq[result]) {
	t.Helper()
	if len(never) == 0 {
		return
	}
	began, further := time.Now(), 0
	deadline, hasDeadline := t.Deadline()
	var last result
	for last = range seeds {
		further++
		never = slices.DeleteFunc(never, func(name string) bool { return last.sometimes[name] })
		if last.hasFailed() || len(never) == 0 || hasDeadline && time.Since(began) > time.Until(deadline) {
			break
		}
	}
	switch {
	case last.hasFailed():
		failWith(t, s, last)
	case len(never) > 0:
		t.Errorf("never happened in %d seeds: %s; %d further seeds were tried too", count, strings.Join(never, ", "), further)
	default:
		t.Logf("what was missing has happened within %d further seeds", further)
	}
}

// served counts the clients of an [App], and the operations of [World.Drive]. A script's own requests may be meant to fail.
type served struct {
	succeeded, failed int
	// reason is the error of a client that has failed, if that is known.
	reason error
}

func (w *World) noteClient(isServed bool, reason error) {
	w.Sometimes("a client succeeds", isServed)
	if isServed {
		w.served.succeeded++
	} else {
		w.served.add(served{failed: 1, reason: reason})
	}
}

func (s *served) add(other served) {
	s.succeeded += other.succeeded
	s.failed += other.failed
	if s.reason == nil {
		s.reason = other.reason
	}
}

func (s *served) check() error {
	if s.succeeded > 0 || s.failed < conclusiveClients {
		return nil
	}
	err := fmt.Errorf("none of %d clients was served, so the test has shown nothing", s.failed)
	if s.reason != nil {
		return fmt.Errorf("%w; the first has got: %w", err, s.reason)
	}
	return err
}
