package kafkagroups

import (
	"bytes"
	"container/list"
	"fmt"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// maxCachedBytes limits the cached states of a node by their stored size, which is about a quarter of their memory.
// It is enough for maxSessions members with names of the usual length.
const maxCachedBytes = 16 << 20

// stateCache keeps the states of groups decoded between their turns. Decoding and encoding a group of 1,000 members
// takes ten times as long as all the rest of a heartbeat.
//
// An entry counts only for the very bytes that it was made from. So nothing has to invalidate it when a turn fails, an
// entry of the log is dropped, or another node leads for a while: the next turn gets other bytes, and decodes them.
//
// The zero value is ready.
type stateCache struct {
	// mu guards the rest, because the partitions of the kind run concurrently. A turn takes its entry out while it uses
	// it.
	mu    sync.Mutex
	byKey map[string]*list.Element
	// byUse has the *cachedState values, and the one that was used last is at the front.
	byUse list.List
	bytes int
}

// cachedState is one group's state in both forms.
type cachedState struct {
	key     string
	stored  []byte
	decoded *groupspb.Group
	// index is built for the first turn that could use it.
	index *index
}

// handle is the handler of the durable kind.
func (c *stateCache) handle(t *ringactor.Turn, stored []byte, message proto.Message) ([]byte, proto.Message, error) {
	state, err := c.take(t.Key(), stored)
	if err != nil {
		return nil, nil, err
	}
	answer, err := state.run(t, message)
	if err != nil {
		return nil, nil, err
	}
	if len(state.decoded.Members) > 0 { // other groups are small, and rarely asked
		c.put(state)
	}
	return state.stored, answer, nil
}

// run takes one turn, and leaves the state that follows in s.
func (s *cachedState) run(t *ringactor.Turn, message proto.Message) (proto.Message, error) {
	g := group{Group: s.decoded, turn: t}
	if g.mayStayTheSame(message) {
		if s.index == nil {
			s.index = newIndex(s.decoded)
		}
		if calm := (group{s.decoded, t, s.index}); !calm.hasWork(message) {
			return calm.dispatch(message)
		}
	}
	s.index = nil
	answer, err := g.dispatch(message)
	if err != nil {
		return nil, err
	}
	s.stored, err = s.decoded.MarshalVT()
	return answer, err
}

// take returns a state that nobody else uses.
func (c *stateCache) take(key string, stored []byte) (*cachedState, error) {
	c.mu.Lock()
	state := c.remove(key)
	c.mu.Unlock()
	if state != nil && bytes.Equal(state.stored, stored) {
		// The next turn probably gets this slice too, and comparing a slice with itself takes no time.
		state.stored = stored
		return state, nil
	}
	decoded := &groupspb.Group{}
	if err := proto.Unmarshal(stored, decoded); err != nil {
		return nil, fmt.Errorf("the group can't be decoded: %w", err)
	}
	if decoded.Format > shareFormat {
		return nil, fmt.Errorf("the group has the format %d, but this version knows only %d: upgrade the node",
			decoded.Format, shareFormat)
	}
	return &cachedState{key: key, stored: stored, decoded: decoded}, nil
}

// put makes room by dropping the states that were used least recently.
func (c *stateCache) put(state *cachedState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byKey == nil {
		c.byKey = map[string]*list.Element{}
	}
	c.remove(state.key) // a turn that was left behind as blocked may have ended meanwhile
	c.byKey[state.key] = c.byUse.PushFront(state)
	c.bytes += len(state.stored)
	for c.bytes > maxCachedBytes {
		c.remove(c.byUse.Back().Value.(*cachedState).key)
	}
}

// remove returns nil if the key has no entry. The caller holds mu.
func (c *stateCache) remove(key string) *cachedState {
	element := c.byKey[key]
	if element == nil {
		return nil
	}
	state := c.byUse.Remove(element).(*cachedState)
	delete(c.byKey, key)
	c.bytes -= len(state.stored)
	return state
}
