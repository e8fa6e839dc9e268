package metadata

import "testing"

// gaps takes the two ends of each gap.
func gaps(ends ...uint64) (all []*Gap) {
	for i := 0; i < len(ends); i += 2 {
		all = append(all, &Gap{From: ends[i], To: ends[i+1]})
	}
	return all
}

func manyGaps(count uint64) (all []*Gap) {
	for i := range count {
		all = append(all, gaps(10*i, 10*i+5)...)
	}
	return all
}

func TestLeavingCopyIsKeptForTheEventsThatOthersLack(t *testing.T) {
	for name, c := range map[string]struct {
		first, second, leaving []*Gap
		ifInSync, ifBehind     bool
	}{
		"only it has a gap":       {nil, nil, gaps(1, 9), false, false},
		"gaps that touch":         {gaps(1, 5), gaps(5, 9), nil, true, false},
		"gaps that overlap":       {gaps(1, 6), gaps(5, 9), nil, true, true},
		"it lacks the overlap":    {gaps(1, 6), gaps(5, 9), gaps(5, 6), true, false},
		"it lacks all of them":    {gaps(1, 6), gaps(5, 9), gaps(1, 9), false, false},
		"it has one event":        {gaps(1, 9), gaps(1, 9), gaps(1, 4, 5, 9), true, true},
		"its gaps are all listed": {gaps(140, 145), gaps(140, 145), manyGaps(MaxGaps - 1), false, false},
		"its last gap is a guess": {gaps(150, 155), gaps(150, 155), manyGaps(MaxGaps), true, true},
	} {
		p := &Partition{Isr: []uint64{1, 2, 3}, Copies: []*Copy{{NodeId: 1, Gaps: c.first}, {NodeId: 2, Gaps: c.second}, {NodeId: 3, Gaps: c.leaving}}}
		ifInSync := p.CouldFillGaps([]uint64{3})
		p.Isr = p.Isr[:2]
		if ifBehind := p.CouldFillGaps([]uint64{3}); ifInSync != c.ifInSync || ifBehind != c.ifBehind {
			t.Errorf("%s: it is kept if in sync: %t, and if behind: %t", name, ifInSync, ifBehind)
		}
	}
}

func TestConditionIsCheckedAndNeedsItsRules(t *testing.T) {
	w := tracked(t)
	report := func(reason string, lost []*Gap) {
		t.Helper()
		w.report(reason, 1, &ReplicaReport{Type: ReplicaReport_CONDITION, Topic: "orders", Sequence: w.first().CopyOn(1).Sequence, Gaps: lost})
	}
	w.must(&RankCopies{Topics: []string{"orders"}})
	report(ReasonInvalid, gaps(1, 2))
	w.must(&RankCopies{Topics: []string{"orders"}, ConfirmDrops: true})
	w.must(&RankCopies{Topics: []string{"orders"}}) // a late one takes nothing back
	report("", manyGaps(MaxGaps))
	for _, bad := range [][]*Gap{gaps(2, 2), gaps(3, 2), gaps(5, 6, 1, 2), gaps(1, 2, 2, 3), manyGaps(MaxGaps + 1)} {
		report(ReasonInvalid, bad)
	}
}
