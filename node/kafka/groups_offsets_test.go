package kafka

import (
	"errors"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkatest"
)

// After an error code, librdkafka would stay in its group, and never read the partitions.
func TestOffsetFetchEndsTheConnectionIfTheGroupIsUnavailable(t *testing.T) {
	system := live.NewSystem().ActorSystem // it has no groups
	defer system.Shutdown()
	s := serverWithoutNode(nil)
	s.groups.Client = kafkagroups.NewClient(system)
	socket := connect(t, s)
	request := &kmsg.OffsetFetchRequest{Version: 5, Group: "billing", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "orders", Partitions: []int32{0}}}}
	socket.Write(kafkatest.Frames(request))
	if answer, err := kafkatest.ReadAnswer(socket, request); !errors.Is(err, io.EOF) {
		t.Errorf("got %+v and error %v, want a closed connection", answer, err)
	}
}
