package topicview

import "testing"

func TestOneWrongClockDoesNotSetTheTime(t *testing.T) {
	const days = 8 * 86_400_000
	agreed := Time{100, 100, true}
	for name, tc := range map[string]struct {
		before  Time
		polled  int
		offsets []int64
		want    Time
	}{
		"a single node":                  {agreed, 1, []int64{days}, Time{days, days, true}},
		"one of three is ahead":          {Time{}, 3, []int64{days, 0, 100}, agreed},
		"one of three is behind":         {Time{}, 3, []int64{-days, 200, 100}, agreed},
		"all drift apart":                {Time{}, 3, []int64{-5000, 100, 5000}, agreed},
		"a majority was set":             {agreed, 3, []int64{days, days, 100}, Time{days, days, true}},
		"too few answer":                 {agreed, 3, []int64{days}, agreed},
		"too few have ever answered":     {Time{}, 3, []int64{days}, Time{}},
		"a tie after an agreement":       {agreed, 3, []int64{days, 0}, agreed},
		"a tie without an earlier time":  {Time{}, 3, []int64{days, 0}, Time{0, days, true}},
		"two nodes, of which one is set": {agreed, 2, []int64{-days, 100}, agreed},
	} {
		if got := tc.before.After(tc.polled, tc.offsets); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}
