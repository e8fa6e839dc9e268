package testkit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
)

const (
	// maxStoryLines is how many lines a story keeps. Beyond that it drops the older half.
	maxStoryLines = 200_000
	// reportedLines is how many of them a report shows.
	reportedLines = 30
	// maxLineLength is the number of characters after which a report cuts the text of a line.
	maxLineLength = 300
)

// story records what an app has done in a run, and the faults that it has met. It doesn't change the run. A nil
// story records nothing.
type story struct {
	world *World
	mu    sync.Mutex // in a bubble, goroutines add lines
	lines []storyLine
}

// storyLine has no actor if it concerns the whole cluster.
type storyLine struct {
	*boundary.Line
	at time.Duration
}

func (s *story) add(line *boundary.Line) {
	if s == nil || s.world.Failure() != nil || line.Caller == kitCaller {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.lines) == maxStoryLines {
		s.lines = slices.Delete(s.lines, 0, maxStoryLines/2)
	}
	s.lines = append(s.lines, storyLine{line, s.world.Now()})
}

func (s *story) addEvent(format string, args ...any) {
	s.add(&boundary.Line{Text: fmt.Sprintf(format, args...)})
}

func (s *story) addFault(f Fault) {
	text := fmt.Sprintf("%s of node %d", f.Kind, f.Node)
	if f.Kind == "partition" {
		text = "partition of the network"
	} else if f.Kind == outageKind {
		text += []string{" (paused)", " (cut off)", " (crashed)"}[min(max(f.Arg, outagePause), outageCrash)]
	} else if f.Other != 0 {
		text = fmt.Sprintf("%s from node %d to node %d", f.Kind, f.Node, f.Other)
	}
	if f.During > 0 {
		text += fmt.Sprint(" for ", f.During.Round(time.Millisecond))
	}
	s.add(&boundary.Line{Text: text, IsFault: true})
}

// actors returns the actors of the story, in the order in which they appear.
func (s *story) actors() (all []boundary.Actor) {
	s.mu.Lock()
	defer s.mu.Unlock()
	seen := map[boundary.Actor]bool{{}: true}
	for _, line := range s.lines {
		if !seen[line.Actor] {
			seen[line.Actor], all = true, append(all, line.Actor)
		}
	}
	return all
}

// addTo puts the story into the report of a failure. For an [App] that has done something, it replaces the events
// of the nodes, which stay in the log.
func (s *story) addTo(r *result) {
	if s == nil || len(s.lines) == 0 {
		return
	}
	message, _, _ := strings.Cut(r.failure.Message, "\n  ") // without a stack
	actors := s.actors()
	r.named = namedIn(message, actors)
	r.hasStory = s.world.app != nil && len(actors) > 0 || len(r.named) > 0 && s.world.scenario.Workload == (Workload{})
	if r.hasStory {
		r.report = r.failure.Error() + "\n"
	}
	r.report += s.whyParked(message, r.named) + excerpt(s.about(message, r.named), reportedLines)
	if r.hasStory && len(r.named) == 0 {
		r.report += "name a key in the error to see all that happened to it\n"
	}
	r.log += "the whole story:\n" + excerpt(s.lines, len(s.lines))
}

// whyParked explains a failure that speaks of a parked run, because callers aren't told the cause. It looks at the
// named runs, and at the run that has last refused a caller.
func (s *story) whyParked(message string, named []boundary.Actor) string {
	const parked = "the run is parked: "
	if !strings.Contains(message, "parked") {
		return ""
	}
	hasRefusal := false
	for _, line := range slices.Backward(s.lines) {
		switch _, why, isParked := strings.Cut(line.Text, parked); {
		case !isParked:
		case line.IsAnswer && !hasRefusal:
			named, hasRefusal = append(slices.Clip(named), line.Actor), true
		case !strings.HasPrefix(line.Text, "turn for ") || strings.HasPrefix(why, "its status") || len(named) > 0 && !slices.Contains(named, line.Actor):
		case strings.Contains(message, why):
			return ""
		default:
			return fmt.Sprintf("%s was parked at %.3fs: %s\n", line.Actor, line.at.Seconds(), why)
		}
	}
	return ""
}

// namedIn returns the actors that a message names with their kinds or, if there are none, by their keys alone.
func namedIn(message string, actors []boundary.Actor) []boundary.Actor {
	named := slices.DeleteFunc(slices.Clone(actors), func(a boundary.Actor) bool { return !mentions(message, a.String()) })
	if len(named) > 0 {
		return named
	}
	return slices.DeleteFunc(slices.Clone(actors), func(a boundary.Actor) bool { return !mentions(message, a.Key) })
}

// mentions reports whether a text contains a name, other than as a part of a longer one.
func mentions(text, name string) bool {
	continues := func(r rune, _ int) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || r == '-' || r == '_' }
	for from := 0; name != ""; from++ {
		i := strings.Index(text[from:], name)
		if i < 0 {
			break
		}
		from += i
		if !continues(utf8.DecodeLastRuneInString(text[:from])) && !continues(utf8.DecodeRuneInString(text[from+len(name):])) {
			return true
		}
	}
	return false
}

// about selects the faults, the lines of the named actors, and the requests of the callers that the message names or
// that have met a fault. If no actor is named, those that have met a fault take their place, and as an example the first
// that may have lost something.
func (s *story) about(message string, named []boundary.Actor) []storyLine {
	actors, callers := map[boundary.Actor]bool{{}: true}, map[string]bool{}
	for _, a := range named {
		actors[a] = true
	}
	if i := slices.IndexFunc(s.lines, func(line storyLine) bool { return line.MayLose }); i >= 0 && len(named) == 0 {
		actors[s.lines[i].Actor] = true
	}
	for _, line := range s.lines {
		if line.IsFault && len(named) == 0 {
			actors[line.Actor] = true
		}
		if line.Caller != "" && (line.IsFault || mentions(message, line.Caller)) {
			callers[line.Caller] = true
		}
	}
	selected := slices.DeleteFunc(withoutRoutine(withoutPolls(s.lines)), func(line storyLine) bool {
		return !line.IsFault && !actors[line.Actor] && !callers[line.Caller]
	})
	if len(named) > 0 && len(selected) > reportedLines { // the run may not have been shrunk
		others := 0
		selected = slices.DeleteFunc(selected, func(line storyLine) bool {
			if !actors[line.Actor] {
				others++
			}
			return !actors[line.Actor] && (!line.IsFault || others > reportedLines/3)
		})
	}
	return selected
}

// excerpt formats some lines. If there are more than limit, it keeps those that are closest to a fault or to the ends.
// If the faults would crowd out all else, as in a run that wasn't shrunk, it keeps the last lines.
func excerpt(lines []storyLine, limit int) string {
	distances := distancesToFaults(lines)
	if faults := slices.DeleteFunc(slices.Clone(lines), func(l storyLine) bool { return !l.IsFault }); len(faults) > limit/2 {
		for i := range distances {
			distances[i] = len(lines) - i
		}
	}
	order := make([]int, len(lines))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(distances[a], distances[b]) })
	kept := order[:min(limit, len(order))]
	slices.Sort(kept)
	width := 0
	for _, i := range kept {
		width = min(max(width, len(lines[i].subject())), 40)
	}
	var b strings.Builder
	next := 0
	for _, i := range append(kept, len(lines)) {
		if i > next {
			fmt.Fprintf(&b, "%9s  (%d more in the .log)\n", "…", i-next)
		}
		if i < len(lines) {
			fmt.Fprintf(&b, "%8.3fs  %-*s  %s\n", lines[i].at.Seconds(), width, lines[i].subject(), lines[i].text())
		}
		next = i + 1
	}
	return b.String()
}

// distancesToFaults returns for each line how far it is from the nearest fault, or from an end of the story.
func distancesToFaults(lines []storyLine) []int {
	distances := make([]int, len(lines))
	before, after := -1, len(lines)
	for i, line := range lines {
		if line.IsFault {
			before = i
		}
		distances[i] = i - before
	}
	for i, line := range slices.Backward(lines) {
		if line.IsFault {
			after = i
		}
		distances[i] = min(distances[i], after-i)
	}
	return distances
}

// withoutKey removes the key with which the runtime begins an app's errors.
func withoutKey(text, key string) string {
	return strings.ReplaceAll(text, fmt.Sprintf("key %q: ", key), "")
}

func (l storyLine) subject() string {
	if l.Kind == "" {
		return "cluster"
	}
	return l.String()
}

func (l storyLine) text() string {
	text := fmt.Sprintf("%.*s", maxLineLength, strings.ReplaceAll(withoutKey(l.Text, l.Key), "\n", " "))
	switch {
	case l.IsFault:
		return "FAULT: " + text
	case l.Unconfirmed:
		return text + " (may not have been committed)"
	}
	return text
}
