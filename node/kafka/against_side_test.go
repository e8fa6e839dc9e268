//go:build long

package kafka_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka"
)

// sidePatience only ends a run that has failed. No answer depends on it.
const sidePatience = 60 * time.Second

// A side is one run of a script on one server.
type side struct {
	address string
	// prefix begins the names of the run's topics and groups.
	prefix string
	// Each request has the newest of its versions, less age. hasOlder says that one of them has a still older version.
	versions map[kmsg.Key]versionRange
	age      int16
	hasOlder bool
	// random is set by a drawn script, whose requests have random versions.
	random *rand.Rand
	plant  func(kmsg.Response)

	socket  net.Conn
	sockets []net.Conn
	// ids has the ids that the server has chosen, by their sorts, in the order of their appearance.
	ids     map[string][]string
	steps   []step
	failure any
	// hasRepeated means that a request may have taken effect twice.
	hasRepeated bool
}

// A step is one answer that is compared.
type step struct {
	label        string
	key, version int16
	answer       fieldTree
}

func (c *comparison) newSide(address string, age int16) *side {
	prefix := fmt.Sprintf("run%06d-", c.runs.Add(1))
	return &side{address: address, prefix: prefix, versions: maps.Clone(c.versions), age: age, ids: map[string][]string{}}
}

// run takes a panic for the end of the script, so scripts needn't check that an answer has the elements that they use.
func (s *side) run(script script) {
	defer func() {
		s.failure = recover()
		for _, socket := range s.sockets {
			socket.Close()
		}
	}()
	s.try(&kmsg.DeleteGroupsRequest{}) // a node that has just stood still refuses all changes for a moment
	script(s)
}

// name returns a name for a topic or a group that no other run uses.
func (s *side) name(short string) string { return s.prefix + short }

// atLeast keeps the rest of the script from older versions of a request.
func (s *side) atLeast(key kmsg.Key, version int16) {
	s.versions[key] = versionRange{max(version, s.versions[key].least), s.versions[key].most}
}

// version returns the version for the next request with a key.
func (s *side) version(key kmsg.Key) int16 {
	r := s.versions[key]
	if s.random != nil {
		return r.least + int16(s.random.IntN(int(r.most-r.least+1)))
	}
	s.hasOlder = s.hasOlder || r.most-s.age > r.least
	return max(r.most-s.age, r.least)
}

// ask sets a request's version, sends it, and has the answer compared. The label says what the request tries.
// Take care with literals of kmsg, because they lack the defaults of -1.
func (s *side) ask(label string, request kmsg.Request) kmsg.Response {
	request.SetVersion(s.version(kmsg.Key(request.Key())))
	answer, err := s.send(request)
	return s.record(label, request, answer, err)
}

// try sends a request in its newest version, without comparing the answer. It repeats the request if the connection ends.
func (s *side) try(request kmsg.Request) (answer kmsg.Response) {
	request.SetVersion(s.versions[kmsg.Key(request.Key())].most)
	s.until(kmsg.NameForKey(request.Key())+" is answered", func() bool {
		var err error
		answer, err = s.send(request)
		s.hasRepeated = s.hasRepeated || err != nil
		return err == nil
	})
	return answer
}

// until repeats a check, which must use try rather than ask.
func (s *side) until(what string, isDone func() bool) {
	if !eventually(isDone) {
		panic("gave up waiting until " + what)
	}
}

func eventually(isDone func() bool) bool {
	deadline := time.Now().Add(sidePatience)
	for pause := time.Millisecond; !isDone(); pause = min(2*pause, 100*time.Millisecond) {
		if now := <-time.After(pause); now.After(deadline) {
			return false
		}
	}
	return true
}

// A pending request has a connection of its own, so the script can go on while it waits.
type pending struct {
	side    *side
	label   string
	request kmsg.Request
	// response and err are set when done is closed.
	response kmsg.Response
	err      error
	done     chan struct{}
}

// begin is ask for a request that may wait.
func (s *side) begin(label, client string, request kmsg.Request) *pending {
	request.SetVersion(s.version(kmsg.Key(request.Key())))
	p := &pending{side: s, label: label, request: request, done: make(chan struct{})}
	socket := s.signIn()
	go func() {
		defer close(p.done)
		defer socket.Close()
		p.response, p.err = exchange(socket, client, request)
	}()
	return p
}

func (p *pending) isAnswered() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// stillWaits compares whether the request is open. Call it only where Kafka waits, or the result would depend on time.
func (p *pending) stillWaits() {
	state := fieldTree{text: "waiting"}
	if p.isAnswered() {
		state.text = "answered"
	}
	p.side.steps = append(p.side.steps, step{p.label, p.request.Key(), p.request.GetVersion(), state})
}

func (p *pending) answer() kmsg.Response {
	<-p.done
	return p.side.record(p.label, p.request, p.response, p.err)
}

// record returns an empty answer if the server has closed the connection.
func (s *side) record(label string, request kmsg.Request, answer kmsg.Response, err error) kmsg.Response {
	fields := fieldTree{text: "closed"}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, kbin.ErrNotEnoughData):
		panic(fmt.Sprintf("%s: %v", label, err))
	case err != nil:
		answer = request.ResponseKind()
	default:
		if s.plant != nil {
			s.plant(answer)
		}
		fields = s.fieldsOf(request, answer)
	}
	s.steps = append(s.steps, step{label, request.Key(), request.GetVersion(), fields})
	return answer
}

func (s *side) connection() net.Conn {
	if s.socket == nil {
		s.socket = s.signIn()
	}
	return s.socket
}

func (s *side) send(request kmsg.Request) (kmsg.Response, error) {
	answer, err := exchange(s.connection(), "test", request)
	if err != nil {
		s.socket = nil
	}
	return answer, err
}

func (s *side) dial() net.Conn {
	socket, err := net.Dial("tcp", s.address)
	if err != nil {
		panic(err)
	}
	s.sockets = append(s.sockets, socket)
	return socket
}

const anyPassword = "\x00any\x00any"

// signIn leaves its errors to the connection's first request.
func (s *side) signIn() net.Conn {
	socket := s.dial()
	exchange(socket, "test", &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	exchange(socket, "test", &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(anyPassword)})
	return socket
}

func exchange(socket net.Conn, client string, request kmsg.Request) (kmsg.Response, error) {
	socket.SetDeadline(time.Now().Add(sidePatience))
	if _, err := socket.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(client)).AppendRequest(nil, request, 7)); err != nil {
		return nil, err
	}
	return kafka.ReadAnswer(socket, request)
}

// topic creates a topic, and returns its name once it is usable. Settings have the form name=value.
func (s *side) topic(short string, partitions int32, settings ...string) string {
	t := kmsg.CreateTopicsRequestTopic{Topic: s.name(short), NumPartitions: partitions, ReplicationFactor: 1}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	s.try(&kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{t}})
	s.awaitTopic(t.Topic, partitions)
	return t.Topic
}

// awaitTopic waits until so many partitions are usable, which on Kafka comes after the answer to their creation.
func (s *side) awaitTopic(name string, partitions int32) {
	for p := range partitions {
		s.until(name+" is usable", func() bool {
			return s.try(listOffsetsOf(name, -1, p)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode == 0
		})
	}
}
