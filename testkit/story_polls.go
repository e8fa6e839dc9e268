package testkit

import (
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
)

// exchange is a request and its answer, as positions in a story.
type exchange struct{ request, answer int }

// conversation is what one caller has asked one actor.
type conversation struct {
	request int                   // the position of the open request, or -1
	polls   map[string][]exchange // by the text of the request, since the caller has last changed the actor
}

// withoutPolls returns a copy of a story in which a caller that keeps asking the same has only its first and its last
// request. A request is a poll if nothing else has happened to its actor before the answer.
func withoutPolls(story []storyLine) []storyLine {
	type parties struct {
		boundary.Actor
		caller string
	}
	lines, conversations, lastDeed := slices.Clone(story), map[parties]*conversation{}, map[boundary.Actor]int{}
	for i, line := range story {
		if line.Caller == "" || line.IsFault {
			lastDeed[line.Actor] = i
			continue
		}
		c := conversations[parties{line.Actor, line.Caller}]
		if c == nil {
			c = &conversation{request: -1, polls: map[string][]exchange{}}
			conversations[parties{line.Actor, line.Caller}] = c
		}
		switch {
		case !line.IsAnswer:
			c.request = i
			continue
		case lastDeed[line.Actor] > c.request:
			clear(c.polls)
		default:
			text := story[c.request].Text
			c.polls[text] = append(c.polls[text], exchange{c.request, i})
			foldLast(lines, c.polls[text])
		}
		c.request = -1
	}
	return slices.DeleteFunc(lines, func(line storyLine) bool { return line.Line == nil })
}

// foldLast lets the last poll of a series take the place of the poll before it, unless that is the first.
func foldLast(lines []storyLine, polls []exchange) {
	if len(polls) < 3 {
		return
	}
	before, last := polls[len(polls)-2], polls[len(polls)-1]
	lines[before.request].Line, lines[before.answer].Line = nil, nil
	counted := *lines[last.request].Line
	counted.Text += fmt.Sprintf(" (%d times so far)", len(polls))
	lines[last.request].Line = &counted
}

// withoutRoutine shortens each series of sends, or of dead letters, to its first and its last line. Any other line of
// the same actor ends a series. It changes the slice.
func withoutRoutine(lines []storyLine) []storyLine {
	type series struct {
		last, length int
		mayLose      bool
	}
	open := map[boundary.Actor]series{}
	for i, line := range lines {
		s := open[line.Actor]
		switch {
		case !line.IsRoutine:
			delete(open, line.Actor)
			continue
		case s.mayLose != line.MayLose:
			s.length = 0
		case s.length >= 2:
			counted := *line.Line
			counted.Text += fmt.Sprintf(" (the last of %d)", s.length+1)
			lines[s.last].Line, lines[i].Line = nil, &counted
		}
		open[line.Actor] = series{i, s.length + 1, line.MayLose}
	}
	return slices.DeleteFunc(lines, func(line storyLine) bool { return line.Line == nil })
}
