package fetch

import (
	"context"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// A request asks the leaders about all its partitions at once, so its time doesn't grow with their number. A partition
// for which that brings no answer is then handled by itself, which also finds its error.
//
// A full response has room for only some partitions. The answers about the others serve the next requests for a
// second, so a consumer that reads a backlog from this node's replicas rarely waits for another zone.

const (
	// maxQuestions is the number of partitions that a request asks about before it reads them.
	maxQuestions = 512
	// boundsFreshFor is how long a leader's answer is used for reading, and how soon cached bounds are renewed.
	boundsFreshFor = time.Second
)

// knownBounds is what a leader has said about a log. The zero value stands for nothing.
type knownBounds struct {
	topiclog.LeaderBounds
	// confirmedAt is a time of the server's clock. The bounds cover all that was acknowledged before it.
	confirmedAt time.Duration
	askedAt     time.Time
}

// lastConfirmation returns the latest time at which a slot's leader is known to have confirmed the end of its log.
func (f *fetchRequest) lastConfirmation(s *slot) time.Duration {
	return max(s.confirmedAt, f.bounds.get(s.boundsKey()).confirmedAt)
}

// askLeaders sets the known bounds of some slots to ones that the request can trust, or else to zero. Leaders make sure
// that they still lead only for the partitions for which they haven't done so since trustsFrom.
func (f *fetchRequest) askLeaders(ctx context.Context, slots []*slot) {
	var asked []*slot
	var questions []topiclog.BoundsQuestion
	now := time.Now()
	for _, s := range slots {
		s.known = f.bounds.getKnown(s.key)
		if s.known.Covers(s.offset) && s.known.confirmedAt >= f.trustsFrom && now.Sub(s.known.askedAt) < boundsFreshFor {
			continue
		}
		s.known = knownBounds{confirmedAt: f.lastConfirmation(s), askedAt: now}
		takesHint := s.known.confirmedAt >= f.trustsFrom
		if !takesHint {
			s.known.confirmedAt = f.Began
		}
		asked = append(asked, s)
		questions = append(questions, topiclog.BoundsQuestion{Key: s.key, TakesHint: takesHint})
	}
	for i, answer := range topiclog.RawOf(f.Logs).AskLeaders(ctx, questions) {
		asked[i].known.LeaderBounds = answer
	}
}

// knownOffsets returns the known bounds of a slot, if its offset lies within them. A leader that hasn't made sure that
// it still leads is no reason for OFFSET_OUT_OF_RANGE.
func (s *slot) knownOffsets() (start, end uint64, ok bool) {
	start, end, ok = s.known.Offsets()
	return start, end, ok && start <= s.offset && s.offset <= end
}

// askBeforeReading puts the questions with which the reads of some slots would begin. It returns the slots that are
// still to be read, because those at the end of their logs need no more.
func (f *fetchRequest) askBeforeReading(unread []*slot) []*slot {
	var toAsk []*slot
	for _, s := range unread {
		s.known = knownBounds{}
		if f.lastConfirmation(s) < f.trustsFrom || topiclog.RawOf(f.Logs).FollowsHere(s.key) {
			toAsk = append(toAsk, s)
		}
	}
	ctx, cancel := context.WithTimeout(f.Ctx, stragglerTimeout)
	defer cancel()
	f.askLeaders(ctx, toAsk)
	return slices.DeleteFunc(unread, func(s *slot) bool {
		if start, end, ok := s.knownOffsets(); ok && s.offset == end {
			f.add(s, &page{next: end, start: start, highWaterMark: end, confirmedAt: s.known.confirmedAt})
			return true
		}
		if s.known.Covers(s.offset) {
			f.bounds.putKnown(s.key, s.known)
		}
		return false
	})
}
