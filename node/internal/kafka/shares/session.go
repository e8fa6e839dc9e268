package shares

import (
	"context"
	"encoding/hex"
	"errors"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

const (
	// These epochs of a request open and close its session.
	openEpoch, closeEpoch = 0, -1
	maxMemberID           = 36
	// maxTails limits the partitions of groups that a node reads, each with one waiting read. With its reserve, it stays
	// below the limit of readers in the log's client.
	maxTails = 12_800
	// maxPartitions limits the partitions in all sessions of a node, which take about 40 bytes each.
	maxPartitions = 1_600_000
	// stepTimeout is enough for a failover.
	stepTimeout = 5 * time.Second
)

var (
	errNoSession = errcode.Refuse(kerr.ShareSessionNotFound, "this connection has no such share session")
	errOccupied  = errcode.Refuse(kerr.ShareSessionNotFound, "this connection has another member's share session: use one connection for each")
	errEpoch     = errcode.Refuse(kerr.InvalidShareSessionEpoch, "the share session has another epoch")
	errLimit     = errcode.Refuse(kerr.ShareSessionLimitReached, "the node's share sessions have too many partitions")
)

// session is a share session: the partitions from which one member fetches over one connection. It holds the member's
// records, and gives them up when it is closed or its connection ends.
type session struct {
	*Handlers
	group, memberID, user string
	connection            context.Context
	stopWatching          func() bool
	wake                  chan struct{}

	// mu guards the rest, and is held throughout a request. Only the end of the connection competes for it.
	mu sync.Mutex
	// member is nil while the group doesn't exist.
	member   *delivery.Member
	epoch    int32
	topics   map[[16]byte]*sessionTopic
	count    int
	isClosed bool
}

// sessionTopic has a session's partitions of one topic. A client names a partition only once, so one that can't be read
// now stays in the session, and each request tries it again.
type sessionTopic struct {
	// key has no Topic until the id is resolved.
	key topic.Key
	// live has the partitions that the member has been given, and unready the others.
	live, unready map[int32]struct{}
}

func (t *sessionTopic) keyOf(partition int32) topic.Key {
	key := t.key
	key.Partition = uint32(partition)
	return key
}

type tailKey struct {
	group string
	topic.Key
}

type tail struct {
	user     string
	sessions int
}

// sessionFor returns the locked session of a request, whose epoch it advances.
func (h *Handlers) sessionFor(c *wire.Call, group, memberID string, epoch int32) (*session, error) {
	h.mu.Lock()
	s := h.sessions[c.Connection()]
	h.mu.Unlock()
	isOwn := s != nil && s.group == group && s.memberID == memberID
	switch {
	case s == nil && epoch == openEpoch:
		s = h.openSession(c, group, memberID)
	case !isOwn && epoch == openEpoch:
		return nil, errOccupied
	case !isOwn:
		return nil, errNoSession
	}
	s.mu.Lock()
	switch {
	case s.isClosed:
		s.mu.Unlock()
		return nil, errNoSession
	case epoch == openEpoch: // as in Kafka, the member keeps its records
		s.forgetAll()
		s.epoch = 1
	case epoch == closeEpoch:
	case epoch != s.epoch:
		s.mu.Unlock()
		return nil, errEpoch
	default:
		s.epoch = s.epoch%math.MaxInt32 + 1
	}
	return s, nil
}

func (h *Handlers) openSession(c *wire.Call, group, memberID string) *session {
	s := &session{
		Handlers: h, group: group, memberID: memberID, user: c.User(), connection: c.Connection(),
		wake: make(chan struct{}, 1), topics: map[[16]byte]*sessionTopic{},
	}
	h.mu.Lock()
	if h.sessions == nil {
		h.sessions, h.tails = map[context.Context]*session{}, map[tailKey]*tail{}
	}
	h.sessions[s.connection] = s
	h.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopWatching = context.AfterFunc(s.connection, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.close()
	})
	return s
}

// join makes sure that the session has a member in the group's queue. It checks that the group exists, because the
// limit of groups would otherwise not bound the delivery state.
func (s *session) join(ctx context.Context) error {
	if s.member != nil && s.member.IsObsolete() {
		s.leave(delivery.Return)
	}
	if s.member != nil {
		return nil
	}
	err := s.Client.CheckShareGroup(ctx, s.group, false)
	if err == nil {
		s.member, err = s.dispatcher.Join(ctx, s.group, s.memberID, s.signal)
	}
	return err
}

func (s *session) signal() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// close gives up the session's records. As in Kafka, their attempts count, because a poison record may be why the client
// has closed. They don't if it is this node that stops.
func (s *session) close() {
	if s.isClosed {
		return
	}
	s.isClosed = true
	s.stopWatching()
	if s.isDraining.Load() {
		s.leave(delivery.Return)
	} else {
		s.leave(delivery.Abandon)
	}
	s.forgetAll()
	s.Handlers.mu.Lock()
	defer s.Handlers.mu.Unlock()
	delete(s.sessions, s.connection)
}

func (s *session) leave(outcome delivery.Outcome) {
	if s.member == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	_ = s.member.Leave(ctx, outcome) // otherwise the records return when their locks end
	for _, t := range s.topics {
		s.suspendAll(t)
	}
	s.member = nil
}

// name adds a partition to the session, unless that has it.
func (s *session) name(id [16]byte, partition int32) error {
	t := s.topics[id]
	if t == nil {
		t = &sessionTopic{live: map[int32]struct{}{}, unready: map[int32]struct{}{}}
		t.key.TopicID = hex.EncodeToString(id[:])
	}
	_, isLive := t.live[partition]
	if _, isUnready := t.unready[partition]; isLive || isUnready {
		return nil
	}
	isFull := s.count >= kafkagroups.MaxOffsets || s.topics[id] == nil && len(s.topics) >= delivery.MaxTopics
	if isFull || !s.partitionCount.TryAdd(maxPartitions, s.user, 1) {
		s.Meters.Refused(meters.TooManyTails)
		return errLimit
	}
	s.topics[id] = t
	s.count++
	t.unready[partition] = struct{}{}
	return nil
}

func (s *session) forget(id [16]byte, partition int32) {
	t := s.topics[id]
	if t == nil {
		return
	}
	s.suspend(t, partition)
	if _, has := t.unready[partition]; has {
		delete(t.unready, partition)
		s.count--
		s.partitionCount.Add(s.user, -1)
	}
	if len(t.live)+len(t.unready) == 0 {
		delete(s.topics, id)
	}
}

func (s *session) forgetAll() {
	for _, t := range s.topics {
		s.suspendAll(t)
	}
	clear(s.topics)
	s.partitionCount.Add(s.user, -s.count)
	s.count = 0
}

// activate gives an unready partition to the member.
func (s *session) activate(t *sessionTopic, partition int32) error {
	key := tailKey{s.group, t.keyOf(partition)}
	s.Handlers.mu.Lock()
	if s.tails[key] == nil && s.tailCount.TryAdd(maxTails, s.user, 1) {
		s.tails[key] = &tail{user: s.user}
	}
	shared := s.tails[key]
	if shared != nil {
		shared.sessions++
	}
	s.Handlers.mu.Unlock()
	if shared == nil {
		s.Meters.Refused(meters.TooManyTails)
		return errLimit
	}
	delete(t.unready, partition)
	t.live[partition] = struct{}{}
	s.member.Add(key.Key)
	return nil
}

// suspend makes a live partition unready.
func (s *session) suspend(t *sessionTopic, partition int32) {
	if _, isLive := t.live[partition]; !isLive {
		return
	}
	key := tailKey{s.group, t.keyOf(partition)}
	delete(t.live, partition)
	t.unready[partition] = struct{}{}
	s.member.Remove(key.Key)
	s.Handlers.mu.Lock()
	defer s.Handlers.mu.Unlock()
	shared := s.tails[key]
	shared.sessions--
	if shared.sessions == 0 {
		delete(s.tails, key)
		s.tailCount.Add(shared.user, -1)
	}
}

func (s *session) suspendAll(t *sessionTopic) {
	for partition := range maps.Keys(t.live) {
		s.suspend(t, partition)
	}
}

func isLimit(err error) bool { return errors.Is(err, kerr.ShareSessionLimitReached) }

// BeginDrain is called when the node is about to stop.
func (h *Handlers) BeginDrain() { h.isDraining.Store(true) }

// AwaitSessions returns once the sessions of the closed connections have given up their records, or when ctx ends.
func (h *Handlers) AwaitSessions(ctx context.Context) {
	const pause = 5 * time.Millisecond
	for {
		h.mu.Lock()
		count := len(h.sessions)
		h.mu.Unlock()
		if count == 0 || !realtime.Sleep(ctx, pause) {
			return
		}
	}
}

// Problem reports the largest user if the node is near its limit of partitions that share groups read.
func (h *Handlers) Problem() actors.Problem {
	if h.tailCount.Total() < maxTails/2 {
		return actors.Problem{}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	u := kafkagroups.Usage{}
	for _, t := range h.tails {
		u[t.user]++
	}
	return u.Problem(maxTails, "partitions that share groups read",
		"add nodes, or let the largest user read fewer partitions; beyond the limit, its share sessions are refused")
}
