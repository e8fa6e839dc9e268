package kafka

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestSearchByTimePassesAcceptedLosses(t *testing.T) {
	first, err := firstReadable(topiclog.Cursor{}, func(from topiclog.Cursor) (topiclog.Page, error) {
		if from.Offset < 10 {
			return topiclog.Page{}, &topiclog.LostError{Next: topiclog.Cursor{Offset: from.Offset + 5}}
		}
		return topiclog.Page{Events: []topiclog.Event{{Offset: from.Offset}}}, nil
	})
	if err != nil || first == nil || first.Offset != 10 {
		t.Errorf("got %+v and %v, want the event at offset 10", first, err)
	}
}
