package topiclog_test

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestCursorsCompareByEpochAndThenByOffset(t *testing.T) {
	at := func(epoch, offset uint64) topiclog.Cursor { return topiclog.Cursor{Epoch: epoch, Offset: offset} }
	for _, c := range []struct {
		a, b topiclog.Cursor
		want int
	}{
		{at(2, 5), at(2, 5), 0},
		{at(2, 5), at(2, 6), -1},
		{at(2, 100), at(3, 1), -1},
		{at(0, 100), at(3, 1), 1},
		{at(0, 5), at(3, 5), 0},
		{at(0, 0), at(1, 1), -1},
	} {
		if c.a.Compare(c.b) != c.want || c.b.Compare(c.a) != -c.want {
			t.Errorf("%v and %v compare as %d, and in reverse as %d; want %d", c.a, c.b, c.a.Compare(c.b), c.b.Compare(c.a), c.want)
		}
	}
}
