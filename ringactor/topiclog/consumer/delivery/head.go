package delivery

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
)

// maxNotices is how many notices a head keeps. A node that has missed more reads all its partitions again.
const maxNotices = 64

// handleHead takes a turn of a queue's head.
func handleHead(t *ringactor.Turn, s *pb.State, message proto.Message) (proto.Message, error) {
	create := func() { s.Format, s.Head = format, cmp.Or(s.Head, &pb.Head{}) }
	switch m := message.(type) {
	case *pb.ReadHead:
		if m.Creates {
			create()
		}
	case *pb.Configure:
		create()
		configure(s.Head, m)
	case *pb.Subscription:
		return subscribe(s.Head, m)
	case *pb.Unsubscribe:
		if h := s.Head; h != nil {
			h.Topics = slices.DeleteFunc(h.Topics, func(sub *pb.Subscription) bool { return sub.Topic == m.Topic })
		}
	case *pb.Notice:
		if h := s.Head; h != nil {
			h.NoticeCount++
			h.Notices = append(h.Notices[max(len(h.Notices)-maxNotices+1, 0):], m)
		}
		return nil, nil
	case *pb.Remove:
		t.Delete()
		proto.Reset(s)
	default:
		return nil, ringactor.Unhandled(message)
	}
	if s.Head == nil {
		return &pb.Answer{}, nil
	}
	h := s.Head
	return &pb.Answer{Head: &pb.Head{Settings: h.Settings, NoticeCount: h.NoticeCount, Notices: h.Notices}}, nil
}

func configure(h *pb.Head, m *pb.Configure) {
	h.Settings = slices.DeleteFunc(h.Settings, func(old *pb.Setting) bool {
		isReplaced := slices.ContainsFunc(m.Set, func(s *pb.Setting) bool { return s.Name == old.Name })
		return isReplaced || slices.Contains(m.Unset, old.Name)
	})
	h.Settings = append(h.Settings, m.Set...)
	slices.SortFunc(h.Settings, func(a, b *pb.Setting) int { return cmp.Compare(a.Name, b.Name) })
}

// subscribe answers with the first subscription to a topic, because only its partitions are older than the queue.
func subscribe(h *pb.Head, m *pb.Subscription) (proto.Message, error) {
	at, isKnown := slices.BinarySearchFunc(h.GetTopics(), m.Topic, func(s *pb.Subscription, topic string) int {
		return cmp.Compare(s.Topic, topic)
	})
	switch {
	case h == nil:
		return nil, errNoQueue
	case isKnown:
	case len(h.Topics) >= MaxTopics:
		return nil, errTooManyTopics
	default:
		h.Topics = slices.Insert(h.Topics, at, m)
	}
	return &pb.Answer{Subscription: h.Topics[at]}, nil
}
