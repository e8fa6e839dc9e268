package main

import (
	"cmp"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

const (
	maxText  = 1000 // characters of a question
	maxUser  = 40
	maxLines = 50 // that a session keeps

	// work names the session's one activity, so that Stop can cancel it.
	work = "work"
)

var sessions = ringactor.Durable("session", handle,
	ringactor.Expose[*Ask, *Line](),
	ringactor.Expose[*Decide, *View](),
	ringactor.Expose[*Stop, *View](),
	ringactor.Expose[*GetView, *View](),
	ringactor.ExposeEvent[*View](),
	ringactor.ExposeEvent[*Token](),
	ringactor.EventRetention(time.Hour, 0))

func handle(t *ringactor.Turn, s *Session, message proto.Message) (proto.Message, error) {
	if _, reads := message.(*GetView); reads {
		return cmp.Or(s.View, &View{}), nil
	}
	s.View = cmp.Or(s.View, &View{})
	switch m := message.(type) {
	case *Ask:
		return nil, ask(t, s, m)
	case *Decide:
		return s.View, decide(t, s, m)
	case *Stop:
		if s.View.Phase == Phase_ASKING {
			fail(t, s, "cancelled")
		}
		t.CancelRun(work) // the Failure follows, unless the result is quicker
	case *Generated:
		line := note(s, "model", strings.Join(m.Words, " "))
		s.View.Tool = m.Tool
		if m.Tool != "" {
			enter(t, s, Phase_ASKING)
			break
		}
		t.Reply(s.Caller, line)
		enter(t, s, Phase_IDLE)
	case *Line: // the result of a tool
		note(s, m.Role, m.Text)
		write(t, s)
	case *ringactor.Failure:
		fail(t, s, m.Reason)
	default:
		return nil, ringactor.Unhandled(message)
	}
	return s.View, nil
}

func ask(t *ringactor.Turn, s *Session, m *Ask) error {
	switch {
	case !fits(m.User, maxUser) || !fits(m.Text, maxText):
		return ringactor.Refuse("invalid", "a user has 1 to %d characters, and a question 1 to %d", maxUser, maxText)
	case s.View.Phase != Phase_IDLE:
		return ringactor.Refuse("busy", "the last question isn't answered yet")
	}
	s.User, s.Caller = m.User, t.Defer()
	note(s, "user", m.Text)
	write(t, s)
	return nil
}

func fits(s string, most int) bool {
	return strings.TrimSpace(s) != "" && utf8.RuneCountInString(s) <= most
}

// decide names the step, so that a click on an old page can't approve another tool call.
func decide(t *ringactor.Turn, s *Session, m *Decide) error {
	switch {
	case s.View.Phase != Phase_ASKING || s.View.Step != m.Step:
		return ringactor.Refuse("outdated", "that tool call no longer waits for a decision")
	case m.Approve:
		t.RunWith(&UseTool{Tool: s.View.Tool}, ringactor.Named(work))
		enter(t, s, Phase_ACTING)
	default:
		note(s, "tool", "denied")
		write(t, s)
	}
	return nil
}

func write(t *ringactor.Turn, s *Session) {
	s.View.Tool = ""
	enter(t, s, Phase_WRITING)
	t.RunWith(&Generate{Step: s.View.Step, Lines: s.View.Lines}, ringactor.Named(work), ringactor.Tenant(s.User), ringactor.Timeout(10*time.Minute))
}

func fail(t *ringactor.Turn, s *Session, reason string) {
	s.View.Tool = ""
	note(s, "note", reason)
	t.Reject(s.Caller, ringactor.Refuse(reason, "the question was not answered: %s", reason))
	enter(t, s, Phase_IDLE)
}

func note(s *Session, role, text string) *Line {
	line, lines := &Line{Role: role, Text: text}, s.View.Lines
	s.View.Lines = append(lines[max(len(lines)-maxLines+1, 0):], line)
	return line
}

func enter(t *ringactor.Turn, s *Session, phase Phase) {
	s.View.Phase = phase
	s.View.Step++
	t.Publish(s.View)
}
