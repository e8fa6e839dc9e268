package delivery

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	pb "github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/deliverypb"
)

// The limits.
const (
	// MaxDead is the number of dead records at which a partition takes no new ones. Its open records may still die.
	MaxDead = 10_000
	// MaxTopics is the number of topics in which one queue has progress.
	MaxTopics = 2000
	// MaxBackoff is the longest pause between two attempts.
	MaxBackoff = time.Minute

	maxErrorRunes = 500
)

// These names are a stored format, and so are the keys.
const (
	format = 1

	reasonRejected   = "rejected"
	reasonAttempts   = "attempts"
	reasonUnreadable = "unreadable"
)

var deadItems = ringactor.Items[uint64, *pb.Dead]("dead") // by offset

var (
	errNoQueue       = ringactor.Refuse("no_queue", "the queue has been deleted")
	errTooManyTopics = ringactor.Refuse("too_many_topics", "the queue has progress in %d topics", MaxTopics)
	errCopying       = ringactor.Refuse("copying", "another node is copying the dead records")
)

var escaper = strings.NewReplacer("%", "%25", "/", "%2F")

// headKey also begins the keys of the queue's partitions, such as "billing/orders/3".
func headKey(queue string) string { return escaper.Replace(queue) + "/" }

func partitionKey(queue, topic string, partition uint32) string {
	return headKey(queue) + topic + "/" + strconv.FormatUint(uint64(partition), 10)
}

// parseKey returns no topic for the key of a head.
func parseKey(key string) (head, topic string, partition uint32) {
	queue, rest, _ := strings.Cut(key, "/")
	topic, digits, _ := strings.Cut(rest, "/")
	number, _ := strconv.ParseUint(digits, 10, 32) // partitionKey has written it
	return queue + "/", topic, uint32(number)
}

// Kind returns a durable kind that stores the delivery state of any number of queues.
func Kind(name string) ringactor.Kind {
	return ringactor.Durable(name, func(t *ringactor.Turn, s *pb.State, message proto.Message) (proto.Message, error) {
		if s.Format > format {
			return nil, fmt.Errorf("the queue has the format %d, but this version knows only %d: upgrade the node",
				s.Format, format)
		}
		head, topic, number := parseKey(t.Key())
		if topic == "" {
			return handleHead(t, s, message)
		}
		p := &partition{Progress: cmp.Or(s.Progress, &pb.Progress{}), turn: t, now: t.Time().UnixMilli()}
		answer, err := p.handle(message)
		switch {
		case t.Deleted():
			proto.Reset(s)
			p.Version = 0
		case p.isChanged:
			p.Version++
			s.Format, s.Progress = format, p.Progress
		}
		if status := answer.GetStatus(); status != nil {
			status.Version = p.Version
		}
		if p.isNews {
			t.Send(name, head, &pb.Notice{Topic: topic, Partition: number, Version: p.Version})
		}
		return answer, err
	})
}

func positionOf(at topiclog.Cursor) *pb.Position {
	return &pb.Position{Offset: at.Offset, Epoch: at.Epoch}
}

func cursorOf(topicID string, at *pb.Position) topiclog.Cursor {
	return topiclog.Cursor{TopicID: topicID, Epoch: at.GetEpoch(), Offset: at.GetOffset()}
}

func isSamePosition(a, b *pb.Position) bool {
	return a.GetOffset() == b.GetOffset() && a.GetEpoch() == b.GetEpoch()
}

// shorten makes the text of an error fit to be stored.
func shorten(text string) string {
	return fmt.Sprintf("%.*s", maxErrorRunes, strings.ToValidUTF8(text, "?"))
}
