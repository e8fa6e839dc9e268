package kafka

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkalink"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// noNode is enough for requests that are refused.
type noNode struct{ kafkalink.Node }

func (noNode) Topics() *topic.Client { return nil }

const testToken = "a-token-without-any-rights"

func testTokens(t testing.TB) *access.Tokens {
	path := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(path, []byte("keys:none/ alice "+testToken+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	tokens, err := access.OpenTokens(path, zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	return tokens
}

func serverWithoutNode(tokens *access.Tokens) *server {
	s := newServer(kafkalink.Host{Node: noNode{}, Listeners: []kafkalink.Listener{{Advertise: "localhost:9092"}}, Tokens: tokens, Log: zap.NewNop(), Metrics: actors.NoMetrics})
	close(s.joined)
	return s
}

func (s *server) hasRefused(why reason) bool {
	s.meters.mu.Lock()
	defer s.meters.mu.Unlock()
	return !s.meters.loggedAt[why].IsZero()
}

// connect returns the client's end of a connection without buffers.
func connect(t *testing.T, s *server) net.Conn {
	ours, theirs := net.Pipe()
	t.Cleanup(func() { theirs.Close() })
	s.admit(newConn(s, s.listeners[0], ours))
	return theirs
}

func signedIn(t *testing.T, s *server) net.Conn {
	socket, request := connect(t, s), &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00\x00" + testToken)}
	socket.Write(Frames(request))
	if answer, err := ReadAnswer(socket, request); err != nil || answer.(*kmsg.SASLAuthenticateResponse).ErrorCode != 0 {
		t.Fatal(answer, err)
	}
	return socket
}

func manyPartitions(count int) *kmsg.FetchRequest {
	return &kmsg.FetchRequest{Version: 4, Topics: []kmsg.FetchRequestTopic{{Topic: "t", Partitions: make([]kmsg.FetchRequestTopicPartition, count)}}}
}

func TestViolationsEndTheConnection(t *testing.T) {
	tokens := testTokens(t)
	sized := func(size uint32, r kmsg.Request) []byte {
		return append(binary.BigEndian.AppendUint32(nil, size), Frames(r)[4:12]...)
	}
	endless := func(start []byte) []byte {
		frame := binary.AppendUvarint(start, 1<<32-1)
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		return frame
	}
	lying := Frames(manyPartitions(100))
	copy(lying[len(lying)-100*16-4:], []byte{0, 0, 6, 0})
	for name, test := range map[string]struct {
		connect func(*testing.T, *server) net.Conn
		send    []byte
		want    reason
	}{
		"large before signing in":   {connect, sized(maxStrangerBytes+100, Produce("t", 0, nil)), tooLarge},
		"large fetch":               {signedIn, sized(maxRequestBytes+100, manyPartitions(0)), tooLarge},
		"large produce":             {signedIn, sized(1<<30, Produce("t", 0, nil)), tooLarge},
		"negative size":             {connect, sized(1<<31, manyPartitions(0)), malformed},
		"HTTP":                      {connect, []byte("GET / HTTP/1.1\r\n\r\n"), unsupported},
		"transactions":              {signedIn, Frames(&kmsg.EndTxnRequest{}), unsupported},
		"an array that lies":        {signedIn, lying, malformed},
		"too many compact elements": {signedIn, Frames(&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: make([]string, maxElements+1)}), tooLarge},
		"endless tags in a header":  {signedIn, endless(Frames(&kmsg.ProduceRequest{Version: 9})[:18]), tooLarge},
		"endless tags in a body":    {signedIn, endless(Frames(&kmsg.FindCoordinatorRequest{Version: 4})[:21]), malformed},
		"too many elements":         {signedIn, Frames(manyPartitions(maxElements)), tooLarge},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := serverWithoutNode(tokens)
			socket := test.connect(t, s)
			socket.Write(test.send)
			if _, err := socket.Read(make([]byte, 1)); !errors.Is(err, io.EOF) || !s.hasRefused(test.want) || s.requests.used != 0 {
				t.Errorf("%s: got %v and the refusals %v, with %d bytes in use", name, err, s.meters.loggedAt, s.requests.used)
			}
		})
	}
}

func TestTimeouts(t *testing.T) {
	tokens, large := testTokens(t), Frames(manyPartitions(10_000))
	for name, test := range map[string]struct {
		connect func(*testing.T, *server) net.Conn
		send    []byte
		// contended is a pool for which others wait.
		contended func(*server) *pool
		after     time.Duration
		want      reason
	}{
		"stranger":                    {connect: connect, after: signInTimeout, want: notSignedIn},
		"idle":                        {connect: signedIn, after: idleTimeout, want: idle},
		"slow sender":                 {connect: signedIn, send: large[:1000], after: idleTimeout, want: idle},
		"slow sender in the way":      {signedIn, large[:1000], func(s *server) *pool { return s.requests }, stallTimeout, stalled},
		"never reads":                 {connect: signedIn, send: large, after: idleTimeout, want: idle},
		"never reads, and in the way": {signedIn, large, func(s *server) *pool { return s.answers }, stallTimeout, stalled},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := serverWithoutNode(tokens)
			if socket := test.connect(t, s); test.send != nil {
				socket.Write(test.send)
			}
			synctest.Wait()
			if test.contended != nil {
				p := test.contended(s)
				p.adjust(p.capacity/2 - p.capacity/16)
				go p.take(t.Context(), p.capacity/2)
				synctest.Wait()
			}
			s.sweep(s.now() + test.after)
			if s.hasRefused(test.want) {
				t.Errorf("%s: the connection has ended early", name)
			}
			s.sweep(s.now() + test.after + 1)
			synctest.Wait()
			if !s.hasRefused(test.want) || len(s.openConns()) > 0 || s.requests.isContended() || s.answers.isContended() {
				t.Errorf("%s: the refusals are %v, and %d connections are open", name, s.meters.loggedAt, len(s.openConns()))
			}
		})
	}
}

func TestStrangersMakeRoom(t *testing.T) {
	tokens := testTokens(t)
	synctest.Test(t, func(t *testing.T) {
		s := serverWithoutNode(tokens)
		for range maxConnections {
			connect(t, s)
		}
		signedIn(t, s)
		if open := len(s.openConns()); open != maxConnections || !s.hasRefused(tooManyConnections) {
			t.Errorf("%d connections are open", open)
		}
	})
}

func TestIsolatedNodeSendsClientsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serverWithoutNode(nil)
		open := connect(t, s)
		s.brokers.isIsolated = true
		s.brokers.publish()
		s.sweep(s.now())
		for _, socket := range []net.Conn{open, connect(t, s)} {
			if _, err := socket.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
				t.Errorf("got %v", err)
			}
		}
	})
}

func TestBareSASL(t *testing.T) {
	tokens := testTokens(t)
	synctest.Test(t, func(t *testing.T) {
		s, handshake, message := serverWithoutNode(tokens), &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}, "\x00any\x00"+testToken
		socket := connect(t, s)
		socket.Write(Frames(handshake))
		ReadAnswer(socket, handshake)
		socket.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...))
		if _, err := io.ReadFull(socket, make([]byte, 4)); err != nil || s.openConns()[0].strangerSince.Load() != 0 {
			t.Errorf("the client isn't signed in: %v", err)
		}
	})
}

func TestBrokers(t *testing.T) {
	b := newBrokers("a:1")
	b.self = 1
	for i, step := range []struct {
		node    uint64
		state   membership.State
		address string
		want    string
	}{
		{1, membership.StateAlive, "", "[1]"},
		{2, membership.StateAlive, "", "[1]"},
		{2, membership.StateAlive, "b:1", "[1 2]"},
		{2, membership.StateDead, "b:1", "[1]"},
		{2, membership.StateAlive, "a:1", "[0]"},
		{2, membership.StateLeft, "", "[0]"}, // a restart behind a balancer changes nothing
	} {
		b.members[step.node] = &membership.Member{NodeId: step.node, State: step.state, Tags: map[string]string{kafkalink.AddressTag: step.address}}
		b.publish()
		var ids []int32
		for _, broker := range b.view.Load().list {
			ids = append(ids, broker.NodeID)
		}
		if fmt.Sprint(ids) != step.want {
			t.Errorf("step %d: the brokers are %v, want %s", i, ids, step.want)
		}
	}
}

func TestUnknownOutcomesAndPassingErrorsAreRetriable(t *testing.T) {
	for _, err := range []error{
		partition.ErrBusy, partition.ErrOverBudget, partition.ErrNoLeader, &topiclog.GapError{},
		errors.Join(topiclog.ErrOutOfSequence, partition.ErrInvalid),
		errors.Join(topiclog.ErrUnknownWriter, partition.ErrInvalid, partition.ErrUnknownOutcome),
	} {
		var answer kmsg.ProduceResponseTopicPartition
		setProduceError(&answer, err)
		got := kerr.TypedErrorForCode(answer.ErrorCode)
		if !got.Retriable || errors.Is(err, partition.ErrUnknownOutcome) != (got == kerr.RequestTimedOut) {
			t.Errorf("%v becomes %v", err, got)
		}
	}
}

// fill gives each array in a request two elements, and each struct a tagged field.
func fill(value reflect.Value) {
	switch {
	case value.Type() == reflect.TypeFor[kmsg.Tags]():
		value.Addr().Interface().(*kmsg.Tags).Set(100, []byte("tagged"))
	case value.Kind() == reflect.Struct:
		for i := range value.NumField() {
			if value.Type().Field(i).IsExported() {
				fill(value.Field(i))
			}
		}
	case value.Kind() == reflect.Slice:
		value.Set(reflect.MakeSlice(value.Type(), 2, 2))
		fill(value.Index(0))
		fill(value.Index(1))
	case value.Kind() == reflect.String:
		value.SetString("text")
	}
}

// examples has a request for each version of each route.
func examples() (all []kmsg.Request) {
	for key, r := range routes {
		for version := r.least; version <= r.most; version++ {
			request := kmsg.RequestForKey(key)
			fill(reflect.ValueOf(request).Elem())
			request.SetVersion(version)
			all = append(all, request)
		}
	}
	return all
}

func TestLayoutsFitAllRoutes(t *testing.T) {
	for _, request := range examples() {
		if request.Key() == kmsg.ApiVersions.Int16() {
			continue
		}
		body, l := request.AppendTo(nil), layoutOf(request.Key(), request.GetVersion())
		_, _, fitsLess := l.strip(bytes.Clone(body[:max(len(body)-1, 0)]))
		stripped, _, fits := l.strip(bytes.Clone(body))
		isWhole := bytes.Count(stripped, []byte("text")) == bytes.Count(body, []byte("text")) && request.ReadFrom(stripped) == nil
		if !fits || fitsLess && len(body) > 0 || !isWhole || bytes.Contains(stripped, []byte("tagged")) {
			t.Errorf("the layout doesn't fit version %d of %s", request.GetVersion(), kmsg.NameForKey(request.Key()))
		}
	}
}

// script is a connection whose client sends some bytes and reads everything.
type script struct {
	net.Conn
	io.Reader
}

func (s script) Read(p []byte) (int, error)    { return s.Reader.Read(p) }
func (script) Write(p []byte) (int, error)     { return len(p), nil }
func (script) Close() error                    { return nil }
func (script) RemoteAddr() net.Addr            { return &net.TCPAddr{} }
func (script) SetReadDeadline(time.Time) error { return nil }

func FuzzConnection(f *testing.F) {
	for _, request := range examples() {
		f.Add(Frames(request))
	}
	f.Add(Frames(&kmsg.FetchRequest{Version: 12, MinBytes: 1, MaxWaitMillis: 30_000}, &kmsg.ApiVersionsRequest{}))
	tokens := testTokens(f)
	f.Fuzz(func(t *testing.T, input []byte) {
		synctest.Test(t, func(t *testing.T) { // a Fetch may wait for half a minute
			s := serverWithoutNode(tokens)
			newConn(s, s.listeners[0], script{Reader: bytes.NewReader(input)}).serve()
			if s.hasRefused(panicked) || s.requests.used != 0 || s.answers.used != 0 {
				t.Errorf("the refusals are %v, with %d and %d bytes in use", s.meters.loggedAt, s.requests.used, s.answers.used)
			}
		})
	})
}
