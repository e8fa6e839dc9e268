package testkit

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit/check"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// meta is the actor of the metadata group.
var meta = actors.RaftName(actors.GroupMeta)

// Client records its requests and their answers for [World.Linearizable]. It is not part of a node: if the node that it asked crashes, the
// outcome is unknown.
type Client struct {
	world   *World
	id      int
	rand    *rand.Rand
	history []check.Operation
	ended   [3]int
	busy    bool
}

// Client returns the client with a number, and creates it at the first call.
func (w *World) Client(id int) *Client {
	c := w.clients[id]
	if c == nil {
		c = &Client{world: w, id: id, rand: w.SeededRand("client/" + strconv.Itoa(id))}
		w.clients[id] = c
		w.clientIDs = append(w.clientIDs, id)
	}
	return c
}

// ID is the client's number.
func (c *Client) ID() int { return c.id }

// Rand returns the client's own generator of random numbers.
func (c *Client) Rand() *rand.Rand { return c.rand }

// Do asks an actor of a node and calls done when the answer or the timeout is there. It records the input, and the output and outcome that
// record makes of the answer. A client does one operation at a time.
func (c *Client) Do(n *Node, name string, message, input any, record func(answer any, err error) (output any, o Outcome), done func(Outcome)) {
	c.do(n, strings.TrimPrefix(name, actors.RaftPrefix), message, input, record, done, func(end func(any, error)) bool {
		return n.ask(name, message, load.ClientTimeout, end)
	})
}

// DoAt is Do with any address that actors of the node can send to, such as a key of a kind.
func (c *Client) DoAt(n *Node, to *actor.PID, message, input any, record func(answer any, err error) (output any, o Outcome), done func(Outcome)) {
	c.do(n, to.GetAddress()+"/"+to.GetId(), message, input, record, done, func(end func(any, error)) bool {
		if !n.Up() {
			return false
		}
		process, there := n.System().ProcessRegistry.Get(to)
		if there {
			n.askProcess(process, to, message, load.KeyTimeout, end)
		}
		return there
	})
}

func (c *Client) do(n *Node, group string, message, input any, record func(any, error) (any, Outcome), done func(Outcome), send func(end func(any, error)) bool) {
	w := c.world
	if c.busy {
		w.failWorld("client %d began a second operation before the first had ended", c.id)
		return
	}
	c.busy = true
	op := check.Operation{Client: c.id, Node: n.ID(), Group: group, Call: w.Now(), Input: input, Command: commandOf(message)}
	end := func(answer any, err error) {
		if !c.busy || op.Return != 0 {
			return
		}
		c.busy = false
		op.Return, op.Index = max(w.Now(), 1), indexOf(answer)
		op.Output, op.Outcome = record(answer, err)
		if op.Outcome == WrongType {
			w.Fail(load.RightType, "node %d answers %s with %s", n.ID(), world.Describe(message), world.Describe(answer))
			op.Outcome = Unknown
		}
		_, op.Refused = answer.(*consensus.Failed)
		c.ended[op.Outcome]++
		c.history = append(c.history, op)
		if done != nil {
			done(op.Outcome)
		}
	}
	if !send(end) {
		w.After(time.Millisecond, func() { end(nil, actors.ErrDeadLetter) })
	}
}

// commandOf is what a message proposes to a Raft group, nil for a read and for any other message.
func commandOf(message any) proto.Message {
	if propose, ok := message.(*consensus.Propose); ok {
		if command, err := propose.GetCommand().UnmarshalNew(); err == nil {
			return command
		}
	}
	return nil
}

// indexOf is the log index that an answer of a Raft group names, 0 for none.
func indexOf(answer any) uint64 {
	switch m := answer.(type) {
	case *consensus.Proposed:
		return m.GetIndex()
	case *consensus.Answer:
		return m.GetIndex()
	}
	return 0
}

// KV is an operation on the cluster's replicated config, the input of [KVModel].
type KV struct {
	Key   string
	Put   bool
	Value string
}

// Put writes a key through a node.
func (c *Client) Put(n *Node, key, value string, done func(Outcome)) {
	c.put(n, actors.GroupMeta, key, value, done)
}

func (c *Client) put(n *Node, group, key, value string, done func(Outcome)) {
	command := consensus.NewPropose(&metadata.SetConfig{Key: key, Value: []byte(value)})
	c.Do(n, actors.RaftName(group), command, KV{Key: key, Put: true, Value: value}, func(answer any, err error) (any, Outcome) {
		_, err = consensus.Reply[*metadata.ConfigChanged](answer, err)
		return "", OutcomeOf(err)
	}, done)
}

// Get reads a key linearizably through a node.
func (c *Client) Get(n *Node, key string, done func(Outcome)) { c.get(n, actors.GroupMeta, key, done) }

func (c *Client) get(n *Node, group, key string, done func(Outcome)) {
	c.Do(n, actors.RaftName(group), consensus.NewQuery(&metadata.GetConfig{Key: key}), KV{Key: key}, func(answer any, err error) (any, Outcome) {
		entry, err := consensus.Reply[*metadata.ConfigEntry](answer, err)
		if isNotFound(err) {
			return "", OK
		}
		if OutcomeOf(err) == Unknown {
			return "", Failed // a read without an answer has no outcome to check
		}
		return string(entry.GetValue()), OutcomeOf(err)
	}, done)
}

// KVModel is a map of registers. Each key is checked on its own.
var KVModel = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := make(map[string]int)
		var parts [][]porcupine.Operation
		for _, op := range history {
			key := op.Input.(KV).Key
			i, ok := byKey[key]
			if !ok {
				i = len(parts)
				byKey[key] = i
				parts = append(parts, nil)
			}
			parts[i] = append(parts[i], op)
		}
		return parts
	},
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		if op := input.(KV); op.Put {
			return true, op.Value
		}
		return output.(string) == state.(string), state
	},
	DescribeOperation: func(input, output any) string {
		if op := input.(KV); op.Put {
			return "put " + op.Key + "=" + strings.TrimSpace(op.Value)
		} else { //nolint:revive // the two belong together
			return "get " + op.Key + " → " + strings.TrimSpace(output.(string))
		}
	},
}

// Drive runs operations of the test until the end of the run. Each client has one operation at a time, all clients together begin perSecond
// operations a second, and each operation gets a random node. turn begins one; done must be called at its end, as [Client.Do] does.
func (w *World) Drive(clients int, perSecond float64, turn func(c *Client, n *Node, done func(Outcome))) {
	w.drive(0, clients, perSecond, turn)
}

// drive is Drive with clients that are numbered from first.
func (w *World) drive(first, clients int, perSecond float64, turn func(c *Client, n *Node, done func(Outcome))) {
	for id := range clients {
		c := w.Client(first + id)
		pause := func() time.Duration {
			return time.Duration(c.rand.ExpFloat64() * float64(clients) / perSecond * float64(time.Second))
		}
		var next func(Outcome)
		begin := func() {
			if !w.load.Over {
				turn(c, w.anyNode(c.rand), next)
			}
		}
		next = func(o Outcome) {
			w.noteClient(o == OK, nil)
			w.After(pause(), begin)
		}
		w.After(pause(), begin)
	}
}

// Load drives clients that put and get keys. Each value is written once. The lower a key's number, the more often it is used. Some writes are read back
// through every node.
func (w *World) Load(clients, keys int, perSecond float64) {
	count := make([]int, clients)
	w.Drive(clients, perSecond, func(c *Client, n *Node, done func(Outcome)) {
		count[c.id]++
		key := "k" + strconv.Itoa(min(c.rand.IntN(keys), c.rand.IntN(keys)))
		if c.rand.IntN(3) == 0 {
			c.Get(n, key, done)
			return
		}
		value := strconv.Itoa(c.id) + "." + strconv.Itoa(count[c.id]) + strings.Repeat(" ", w.scenario.Workload.ValueBytes)
		c.Put(n, key, value, func(o Outcome) {
			if o == OK {
				w.reader.read(w, key)
			}
			done(o)
		})
	})
}

const (
	// firstReader is the number of the first client that reads back. Each node has some, because a client waits for its answer.
	firstReader    = 2000
	readersPerNode = 4
	readBackEvery  = 200 * time.Millisecond
)

// reader reads keys back that clients have just written.
type reader struct {
	term uint64 // of the leader after whose write it read last
	at   time.Duration
	key  string // that was written last
}

// read reads a key through every node at once, after the first write of each leader and now and then after others. A replica that does not ask whether
// there is a newer leader, or that has not applied the write, gives an old value.
func (r *reader) read(w *World, key string) {
	r.key = key
	_, term := w.Leader()
	if term == r.term && w.Now()-r.at < readBackEvery {
		return
	}
	r.term, r.at = term, w.Now()
	for _, n := range w.nodes {
		r.readThrough(w, n)
	}
}

func (r *reader) readThrough(w *World, n *Node) {
	for i := range readersPerNode {
		if c := w.Client(firstReader + n.ID()*readersPerNode + i); !c.busy {
			c.Get(n, r.key, nil)
			return
		}
	}
}

// afterPause reads through a paused node, so that the read is the first request that it handles when the pause ends. A deposed leader may still act as the leader
// then.
func (r *reader) afterPause(w *World, n *Node, d time.Duration) {
	w.After(d-min(d, time.Millisecond), func() {
		if r.key != "" && n.Up() {
			r.readThrough(w, n)
		}
	})
}
