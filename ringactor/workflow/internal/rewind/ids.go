package rewind

import (
	"cmp"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/journal"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// passesIDOn reports whether a shed step is an activity that keeps its id if it comes again with the same input.
func (c *Cut) passesIDOn(number int) bool {
	s := c.run.AllSteps[number]
	return s.Sort == stored.Activity && s.Input != 0 && !c.run.WasRefused(number) && !c.isSpent(number)
}

// passIDsOn makes sure that the ids of the shed effects go to the first new steps with the same inputs, and that no
// other id of a shed step is used again. Derived ids do that by themselves, unless a step was refused, retried or undone.
func (c *Cut) passIDsOn(h *journal.History) {
	h.ShedIDs = slices.Clone(h.ShedIDs)
	places := map[stored.Slot]int{}
	for i, id := range h.ShedIDs {
		places[id.Slot] = i
	}
	entry := func(slot stored.Slot) *stored.ShedID {
		if _, exists := places[slot]; !exists {
			places[slot], h.ShedIDs = len(h.ShedIDs), append(h.ShedIDs, stored.ShedID{Slot: slot})
		}
		return &h.ShedIDs[places[slot]]
	}
	for _, s := range c.run.AllSteps[c.Kept:] {
		if s.Sort == stored.Activity && s.Input != 0 {
			*entry(s.Slot()) = stored.ShedID{Slot: s.Slot(), Refusals: s.Refusals + 1}
		}
	}
	passed := map[stored.Slot]int{}
	for number := c.Kept; number < len(c.run.AllSteps); number++ {
		if !c.passesIDOn(number) {
			continue
		}
		s := c.run.AllSteps[number]
		alike := stored.Slot{Name: s.Name, Input: cmp.Or(s.Sent, s.Input)}
		next := entry(stored.Slot{Name: s.Name, Input: alike.Input, Twins: h.Count(s.Name, alike.Input) + passed[alike]})
		passed[alike]++
		if next.Slot == s.Slot() {
			next.Refusals, next.ID = s.Refusals, s.ID
		} else {
			next.ID = c.run.ActivityID(s)
		}
	}
	h.ShedIDs = slices.DeleteFunc(h.ShedIDs, func(id stored.ShedID) bool { return id.Refusals == 0 && id.ID == "" })
	if len(h.ShedIDs) == 0 {
		h.ShedIDs = nil
	}
}

// renewID gives an activity an id that it hasn't had.
func renewID(h *journal.History, number int) {
	s := &h.AllSteps[number]
	s.ID, s.Refusals = "", s.Refusals+1
	if s.Input == 0 { // it began below feature level 5, without a hash to derive an id from
		s.ID = h.ActivityID(stored.Step{Name: s.Name, Key: "rewound", Input: 1, Twins: number, Refusals: s.Refusals})
	}
}
