package durable

import (
	"math"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
)

// putAnswers adds the answers above a number to a node's session. Most have higher numbers than all
// before them. These enter the tree together, so that its path is copied once and not for each.
func (s *State) putAnswers(node, above uint64, replies []*Reply) {
	end, highest := answerID{node, math.MaxUint64}, above
	if last, _, ok := s.answers.Before(end); ok && last.node == node {
		highest = max(highest, last.number)
	}
	ids, answers := make([]answerID, 0, len(replies)), make([]*Answer, 0, len(replies))
	var late []*Reply
	for _, r := range replies {
		switch number := r.GetNumber(); {
		case number > highest && number < end.number:
			a := &Answer{NodeId: node, Reply: r}
			s.digest += records.Hash(kindAnswer, a)
			s.memory += memoryOf(kindAnswer, a.SizeVT())
			ids, answers, highest = append(ids, answerID{node, number}), append(answers, a), number
		case number > above:
			late = append(late, r)
		}
	}
	if len(ids) > 0 {
		s.answers = s.answers.Replace(ids[0], end, ids, answers)
	}
	for _, r := range late {
		s.putAnswer(&Answer{NodeId: node, Reply: r})
	}
}
