package kafka

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkatest"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
)

func TestOnlyChangesThatMayHaveWaitedThroughAPauseAreDropped(t *testing.T) {
	tokens := testTokens(t)
	synctest.Test(t, func(t *testing.T) {
		s, change := serverWithoutNode(tokens), &kmsg.OffsetCommitRequest{Group: "billing"}
		expect := func(what string, socket net.Conn, request kmsg.Request, isServed bool) {
			socket.Write(kafkatest.Frames(request))
			if _, err := kafkatest.ReadAnswer(socket, request); (err == nil) != isServed {
				t.Errorf("%s: the error is %v", what, err)
			}
		}
		// Nothing sweeps this server, so a wait is a pause for it.
		busy, quiet := signedIn(t, s), signedIn(t, s)
		awake, _ := s.wire.Pauses.Check(s.ctx)
		<-time.After(wire.PauseLimit)
		expect("a change after a short pause", busy, change, true)

		<-time.After(wire.PauseLimit + 1)
		expect("a question after a long pause", busy, &kmsg.ApiVersionsRequest{}, true)
		expect("a change on a connection that began after the pause", greeted(t, s), change, true)
		expect("a change after a long pause", busy, change, false)
		if awake.Ctx.Err() == nil || !s.hasRefused(meters.AfterPause) {
			t.Error("the changes from before the pause go on, or the refusal isn't counted")
		}

		<-time.After(wire.ThawGrace)
		expect("a change on a connection that was quiet", quiet, change, true)
		expect("a change on a new connection", signedIn(t, s), change, true)
	})
}

// greeted returns a connection that has begun with ApiVersions, as those of most clients do.
func greeted(t *testing.T, s *server) net.Conn {
	socket := connect(t, s)
	if !isServed(socket, &kmsg.ApiVersionsRequest{}) {
		t.Fatal("ApiVersions has no answer")
	}
	return socket
}

func isServed(socket net.Conn, request kmsg.Request) bool {
	socket.Write(kafkatest.Frames(request))
	_, err := kafkatest.ReadAnswer(socket, request)
	return err == nil
}

func TestWhatAPauseCostsAClient(t *testing.T) {
	tokens, change := testTokens(t), &kmsg.OffsetCommitRequest{Group: "billing"}
	// Each case prepares a server, and returns what it checks after the pause.
	for name, test := range map[string]func(*testing.T, *server) func() bool{
		"a late heartbeat is dropped": func(t *testing.T, s *server) func() bool {
			member := greeted(t, s)
			return func() bool { return !isServed(member, &kmsg.HeartbeatRequest{Group: "billing"}) }
		},
		"a client that begins with ApiVersions needs one retry": func(t *testing.T, s *server) func() bool {
			old := greeted(t, s)
			return func() bool { return !isServed(old, change) && isServed(greeted(t, s), change) }
		},
		"so does one that begins with its change": func(t *testing.T, s *server) func() bool {
			return func() bool { return !isServed(connect(t, s), change) && isServed(connect(t, s), change) }
		},
		"a change that didn't wait for ApiVersions is dropped": func(t *testing.T, s *server) func() bool {
			return func() bool {
				socket, versions := connect(t, s), &kmsg.ApiVersionsRequest{}
				socket.Write(kafkatest.Frames(versions, change))
				_, first := kafkatest.ReadAnswer(socket, versions)
				_, second := kafkatest.ReadAnswer(socket, change)
				return first == nil && second != nil
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := serverWithoutNode(tokens)
			s.wire.Pauses.Check(s.ctx)
			holds := test(t, s)
			<-time.After(2500 * time.Millisecond)
			s.wire.Pauses.Check(s.ctx)
			if !holds() {
				t.Errorf("it isn't true that %s", name)
			}
		})
	}
}

func TestOnlyAnIdempotentProducerGetsItsIDAfterAPause(t *testing.T) {
	tokens := testTokens(t)
	synctest.Test(t, func(t *testing.T) {
		s := serverWithoutNode(tokens)
		s.wire.Pauses.Check(s.ctx)
		socket, fencing := greeted(t, s), &kmsg.InitProducerIDRequest{TransactionalID: new("shop")}
		if !isServed(socket, fencing) {
			t.Fatal("a transactional id is dropped without a pause")
		}
		socket.Write(kafkatest.Frames(&kmsg.ApiVersionsRequest{})[:4]) // so that the connection isn't silent meanwhile
		<-time.After(wire.PauseLimit + 1)
		socket.Write(kafkatest.Frames(&kmsg.ApiVersionsRequest{})[4:])
		kafkatest.ReadAnswer(socket, &kmsg.ApiVersionsRequest{})
		if !isServed(socket, &kmsg.InitProducerIDRequest{}) || isServed(socket, fencing) || !s.hasRefused(meters.AfterPause) {
			t.Error("the request that fences isn't the only one that is dropped")
		}
	})
}
