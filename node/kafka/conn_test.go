package kafka

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkalink"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkatest"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/layout"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// noNode is enough for requests that are refused.
type noNode struct{ kafkalink.Node }

func (noNode) Topics() *topic.Client { return nil }

func (noNode) ClusterID() string { return "" }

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

// testSeats is the limit of connections of a serverWithoutNode.
const testSeats = 24

func serverWithoutNode(tokens *access.Tokens) *server {
	s := newServer(kafkalink.Host{
		Node:           noNode{},
		Listeners:      []kafkalink.Listener{{Advertise: "localhost:9092"}},
		Tokens:         tokens,
		Log:            zap.NewNop(),
		Metrics:        &refusals{Metrics: actors.NoMetrics},
		MaxConnections: testSeats,
	})
	s.wire.LetIn()
	return s
}

// refusals notes the reasons whose counters have grown.
type refusals struct {
	actors.Metrics
	reasons sync.Map
}

type refusalCounter struct {
	*refusals
	why meters.Reason
}

func (r *refusals) Counter(name, help string, labels ...string) actors.Counter {
	if name != "rivven_kafka_refusals_total" {
		return r.Metrics.Counter(name, help, labels...)
	}
	return refusalCounter{r, meters.Reason(labels[1])}
}

func (c refusalCounter) Add(uint64) { c.reasons.Store(c.why, true) }

func (s *server) refusals() (all []meters.Reason) {
	for why := range s.Metrics.(*refusals).reasons.Range {
		all = append(all, why.(meters.Reason))
	}
	return all
}

func (s *server) hasRefused(why meters.Reason) bool { return slices.Contains(s.refusals(), why) }

// connect returns the client's end of a connection without buffers.
func connect(t *testing.T, s *server) net.Conn {
	ours, theirs := net.Pipe()
	t.Cleanup(func() { theirs.Close() })
	s.wire.Admit(ours, 0)
	return theirs
}

func signedIn(t *testing.T, s *server) net.Conn {
	socket, request := connect(t, s), &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00\x00" + testToken)}
	socket.Write(kafkatest.Frames(request))
	if answer, err := kafkatest.ReadAnswer(socket, request); err != nil || answer.(*kmsg.SASLAuthenticateResponse).ErrorCode != 0 {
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
		return append(binary.BigEndian.AppendUint32(nil, size), kafkatest.Frames(r)[4:12]...)
	}
	endless := func(start []byte) []byte {
		frame := binary.AppendUvarint(start, 1<<32-1)
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		return frame
	}
	lying := kafkatest.Frames(manyPartitions(100))
	copy(lying[len(lying)-100*16-4:], []byte{0, 0, 6, 0})
	for name, test := range map[string]struct {
		connect func(*testing.T, *server) net.Conn
		send    []byte
		want    meters.Reason
	}{
		"large before signing in":   {connect, sized(wire.MaxUnauthenticatedBytes+100, kafkatest.Produce("t", 0, nil)), meters.TooLarge},
		"large fetch":               {signedIn, sized(wire.MaxRequestBytes+100, manyPartitions(0)), meters.TooLarge},
		"large produce":             {signedIn, sized(1<<30, kafkatest.Produce("t", 0, nil)), meters.TooLarge},
		"negative size":             {connect, sized(1<<31, manyPartitions(0)), meters.Malformed},
		"HTTP":                      {connect, []byte("GET / HTTP/1.1\r\n\r\n"), meters.Unsupported},
		"ACLs":                      {signedIn, kafkatest.Frames(&kmsg.CreateACLsRequest{}), meters.Unsupported},
		"an array that lies":        {signedIn, lying, meters.Malformed},
		"too many compact elements": {signedIn, kafkatest.Frames(&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: make([]string, wire.MaxElements+1)}), meters.TooLarge},
		"endless tags in a header":  {signedIn, endless(kafkatest.Frames(&kmsg.ProduceRequest{Version: 9})[:18]), meters.TooLarge},
		"endless tags in a body":    {signedIn, endless(kafkatest.Frames(&kmsg.FindCoordinatorRequest{Version: 4})[:21]), meters.Malformed},
		"too many elements":         {signedIn, kafkatest.Frames(manyPartitions(wire.MaxElements)), meters.TooLarge},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := serverWithoutNode(tokens)
			socket := test.connect(t, s)
			socket.Write(test.send)
			if _, err := socket.Read(make([]byte, 1)); !errors.Is(err, io.EOF) || !s.hasRefused(test.want) || s.wire.Requests.Used() != 0 {
				t.Errorf("%s: got %v and the refusals %v, with %d bytes in use", name, err, s.refusals(), s.wire.Requests.Used())
			}
		})
	}
}

func TestTimeouts(t *testing.T) {
	tokens, large := testTokens(t), kafkatest.Frames(manyPartitions(10_000))
	for name, test := range map[string]struct {
		connect func(*testing.T, *server) net.Conn
		send    []byte
		// contended is a pool for which others wait.
		contended func(*server) *budget.Pool
		after     time.Duration
		want      meters.Reason
	}{
		"stranger":                    {connect: connect, after: wire.SignInTimeout, want: meters.NotSignedIn},
		"idle":                        {connect: signedIn, after: wire.IdleTimeout, want: meters.Idle},
		"slow sender":                 {connect: signedIn, send: large[:1000], after: wire.IdleTimeout, want: meters.Idle},
		"slow sender in the way":      {signedIn, large[:1000], func(s *server) *budget.Pool { return s.wire.Requests }, wire.StallTimeout, meters.Stalled},
		"never reads":                 {connect: signedIn, send: large, after: wire.IdleTimeout, want: meters.Idle},
		"never reads, and in the way": {signedIn, large, func(s *server) *budget.Pool { return s.wire.Answers }, wire.StallTimeout, meters.Stalled},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := serverWithoutNode(tokens)
			if socket := test.connect(t, s); test.send != nil {
				socket.Write(test.send)
			}
			synctest.Wait()
			if test.contended != nil {
				p := test.contended(s)
				p.Adjust(p.Capacity/2 - p.Capacity/16)
				go p.Take(t.Context(), p.Capacity/2)
				synctest.Wait()
			}
			s.wire.Sweep(s.wire.Now() + test.after)
			if s.hasRefused(test.want) {
				t.Errorf("%s: the connection has ended early", name)
			}
			s.wire.Sweep(s.wire.Now() + test.after + 1)
			synctest.Wait()
			if !s.hasRefused(test.want) || len(s.wire.OpenConns()) > 0 || s.wire.Requests.IsContended() || s.wire.Answers.IsContended() {
				t.Errorf("%s: the refusals are %v, and %d connections are open", name, s.refusals(), len(s.wire.OpenConns()))
			}
		})
	}
}

func TestIsolatedNodeSendsClientsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := serverWithoutNode(nil)
		open := connect(t, s)
		s.brokers.Observe(&membership.Isolated{Isolated: true})
		s.wire.Sweep(s.wire.Now())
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
		socket.Write(kafkatest.Frames(handshake))
		kafkatest.ReadAnswer(socket, handshake)
		socket.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...))
		_, err := io.ReadFull(socket, make([]byte, 4))
		s.wire.Sweep(s.wire.Now() + wire.SignInTimeout + 1)
		if err != nil || s.hasRefused(meters.NotSignedIn) {
			t.Errorf("the client isn't signed in: %v", err)
		}
	})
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
	for _, r := range serverWithoutNode(nil).routes() {
		for version := r.MinVersion; version <= r.MaxVersion; version++ {
			request := r.Key.Request()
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
		body, l := request.AppendTo(nil), layout.Of(request.Key(), request.GetVersion())
		_, _, fitsLess := l.Strip(bytes.Clone(body[:max(len(body)-1, 0)]))
		stripped, _, fits := l.Strip(bytes.Clone(body))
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
		f.Add(kafkatest.Frames(request))
	}
	f.Add(kafkatest.Frames(&kmsg.FetchRequest{Version: 12, MinBytes: 1, MaxWaitMillis: 30_000}, &kmsg.ApiVersionsRequest{}))
	tokens := testTokens(f)
	f.Fuzz(func(t *testing.T, input []byte) {
		synctest.Test(t, func(t *testing.T) { // a Fetch may wait for half a minute
			s := serverWithoutNode(tokens)
			s.wire.Admit(script{Reader: bytes.NewReader(input)}, 0)
			for synctest.Wait(); len(s.wire.OpenConns()) > 0; synctest.Wait() {
				<-time.After(time.Second)
			}
			if s.hasRefused(meters.Panicked) || s.wire.Requests.Used() != 0 || s.wire.Answers.Used() != 0 {
				t.Errorf("the refusals are %v, with %d and %d bytes in use", s.refusals(), s.wire.Requests.Used(), s.wire.Answers.Used())
			}
		})
	})
}
