//go:build long

package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// saga drives one run of the workflow in internal/app/sagas.go. After the first error its methods do nothing, so a
// pattern reads as a script.
type saga struct {
	pattern sagaPattern
	id      string        // also the key of its diary
	timer   time.Duration // of the pattern "timer"

	c   *appCluster
	ctx context.Context
	err error
}

// newSagas returns a run of each pattern, which is not started yet.
func newSagas(name string, timer time.Duration, patterns []sagaPattern) (all []saga) {
	for _, p := range patterns {
		all = append(all, saga{pattern: p, id: p.name + "." + name, timer: timer})
	}
	return all
}

// eachSaga runs a script for all runs at once, and ends the test if any fails.
func (c *appCluster) eachSaga(all []saga, script func(*saga)) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	var running sync.WaitGroup
	for _, s := range all {
		running.Go(func() {
			s.c, s.ctx = c, ctx
			script(&s)
			if s.err != nil {
				c.t.Errorf("run %s: %v", s.id, s.err)
			}
		})
	}
	running.Wait()
	if c.t.Failed() {
		c.t.FailNow()
	}
}

func (s *saga) begin() {
	s.pattern.begin(s)
	s.goOn()
}

func (s *saga) goOn() { s.pattern.goOn(s) }

func (s *saga) finish() { s.pattern.finish(s) }

func (s *saga) finishUpgraded() {
	if s.pattern.finishUpgraded == nil {
		s.finish()
		return
	}
	s.pattern.finishUpgraded(s)
}

func (s *saga) do(step func() error) {
	if s.err == nil {
		s.err = step()
	}
}

func (s *saga) await(check func() error) {
	s.do(func() error { return eventually(s.ctx, check) })
}

// ask sends a message to a key, and decodes the reply into answer.
func (s *saga) ask(kind, key, message string, input, answer any) error {
	body, err := json.Marshal(input)
	if err != nil {
		return err
	}
	reply, err := s.c.api.Call(s.ctx, client.Call{Kind: kind, Key: key, Message: message, Body: body, RequestID: rand.Text(), Wait: 30 * time.Second})
	if err != nil {
		return fmt.Errorf("%s to %s/%s: %w", message, kind, key, err)
	}
	return json.Unmarshal(reply, answer)
}

func (s *saga) send(message string, input any) {
	s.do(func() error { return s.ask("saga", s.id, message, input, new(any)) })
}

func (s *saga) start() {
	s.send("Start", map[string]any{"Pattern": s.pattern.name, "Diary": s.id, "Seconds": int(s.timer.Seconds())})
}

// inRun runs a script for another run, such as a child.
func (s *saga) inRun(id string, script func(*saga)) {
	other := *s
	other.id = id
	script(&other)
	s.err = other.err
}

func (s *saga) permit() {
	s.do(func() error { return os.WriteFile(filepath.Join(s.c.permits, s.id), nil, 0o600) })
}

// awaitStatus waits for a wanted status. It fails at once if the run is parked instead.
func (s *saga) awaitStatus(what string, wanted func(workflow.Status) bool) (status workflow.Status) {
	mismatch := func() error {
		if wanted(status) {
			return nil
		}
		return fmt.Errorf("want %s, but the status is %+v", what, status)
	}
	s.await(func() error {
		status = workflow.Status{}
		if err := s.ask("saga", s.id, "Status", struct{}{}, &status); err != nil || status.Phase == workflow.Parked {
			return err
		}
		return mismatch()
	})
	s.do(mismatch)
	return status
}

func (s *saga) reaches(phase workflow.Phase, steps int) {
	s.awaitStatus(fmt.Sprintf("%s with %d steps", phase, steps), func(got workflow.Status) bool { return got.Phase == phase && got.Steps == steps })
}

func (s *saga) isIn(phase workflow.Phase) workflow.Status {
	return s.awaitStatus(string(phase), func(got workflow.Status) bool { return got.Phase == phase })
}

func (s *saga) endsAs(phase workflow.Phase, reason string) {
	s.awaitStatus(fmt.Sprintf("%s with the reason %s", phase, reason), func(got workflow.Status) bool {
		return got.Phase == phase && got.Error != nil && got.Error.Reason == reason
	})
}

func (s *saga) returns(want string) {
	var got string
	s.isIn(workflow.Completed)
	s.do(func() error { return s.ask("saga", s.id, "Result", struct{}{}, &got) })
	s.do(func() error { return sameText("the result", got, want) })
}

// notes waits until the diary has at least so many notes, and returns all of them.
func (s *saga) notes(least int) (notes []string) {
	s.await(func() error {
		err := s.ask("diary", s.id, "Read", struct{}{}, &notes)
		if err == nil && len(notes) < least {
			return fmt.Errorf("the diary has %q, want %d notes", notes, least)
		}
		return err
	})
	return notes
}

// hasNoted requires that the diary gets exactly these notes.
func (s *saga) hasNoted(want ...string) {
	got := s.notes(len(want))
	s.do(func() error { return sameText("the diary", strings.Join(got, " "), strings.Join(want, " ")) })
}

func sameText(what, got, want string) error {
	if got != want {
		return fmt.Errorf("%s is %q, want %q", what, got, want)
	}
	return nil
}

// pending waits until the run's id has exactly one record in a place of a kind, and returns it.
func (s *saga) pending(kind string, place client.Place) (found client.Pending) {
	s.await(func() error {
		page, err := s.c.api.Durable(kind).Pending(s.ctx, client.PendingOptions{Filter: client.PendingFilter{Key: s.id, Place: place}})
		if err != nil {
			return err
		}
		// Once a call has timed out, the runtime's inquiry about it waits there too.
		page.Pending = slices.DeleteFunc(page.Pending, func(p client.Pending) bool { return p.Message.Type == "rivven.effects.v1.Inquiry" })
		if len(page.Pending) != 1 {
			return fmt.Errorf("%s has %+v in %s", kind, page.Pending, place)
		}
		found = page.Pending[0]
		return nil
	})
	return found
}

// listsSagas waits until the indexes of the workflow have so many runs in a phase.
func (c *appCluster) listsSagas(phase workflow.Phase, want uint64) {
	c.t.Helper()
	c.until(fmt.Sprintf("%d runs are listed as %s", want, phase), patience, func(ctx context.Context) error {
		got, err := c.api.Durable("saga").Count(ctx, "phase", client.IndexQuery{Equal: []string{string(phase)}})
		if err == nil && got != want {
			return fmt.Errorf("there are %d", got)
		}
		return err
	})
}
