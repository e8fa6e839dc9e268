package testkit

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/testkit/internal/load"
)

// A script is a Setup that runs the world itself, step by step: it lets time pass until something holds, and waits for answers. None of the
// functions that wait may be called from [World.On], [World.At] or an invariant.

// Require fails the seed unless ok is true. Only the first failure of a seed is reported.
func (w *World) Require(name string, ok bool, format string, args ...any) {
	if !ok {
		w.Fail(name, format, args...)
	}
}

// Await lets time pass until f returns no error; after limit the seed fails with the last one.
func (w *World) Await(name string, limit time.Duration, f func(View) error) bool {
	var last error
	held := w.RunUntil(func() bool {
		last = f(View{w})
		return last == nil
	}, limit)
	w.Require(name, held, "not within %v: %v", limit, last)
	return held
}

// Consistently lets d of virtual time pass, and fails the seed if f returns an error at any time during it.
func (w *World) Consistently(name string, d time.Duration, f func(View) error) {
	var last error
	w.RunUntil(func() bool {
		last = f(View{w})
		return last != nil
	}, d)
	w.Require(name, last == nil, "%v", last)
}

// Leader returns the leader of the metadata group in the highest known term, nil if that term has no leader yet, and the term.
func (w *World) Leader() (*Node, uint64) {
	replica, term := w.observed.group(w.mainGroup()).Leader()
	return w.NodeOf(replica), term
}

// NodeOf returns the node whose disk has a replica id, nil if there is none.
func (w *World) NodeOf(replica uint64) *Node {
	for _, n := range w.nodes {
		if n.Replica() == replica {
			return n
		}
	}
	return nil
}

// AwaitLeader waits until the newest leader of the metadata group is one of the given nodes and runs. Without ids, any node is accepted.
func (w *World) AwaitLeader(limit time.Duration, among ...int) *Node {
	var leader *Node
	w.Await("a leader is elected", limit, func(View) error {
		n, term := w.Leader()
		if n == nil || !n.Up() || n.Paused() || len(among) > 0 && !slices.Contains(among, n.ID()) {
			return fmt.Errorf("term %d has no leader among %v", term, among)
		}
		leader = n
		return nil
	})
	if leader == nil {
		return w.nodes[0] // the seed has failed
	}
	return leader
}

// NodesWithout returns the scenario's nodes without the given ones.
func (w *World) NodesWithout(but ...*Node) []*Node {
	return slices.DeleteFunc(slices.Clone(w.nodes[:w.scenario.Nodes]), func(n *Node) bool { return slices.Contains(but, n) })
}

// Ask asks an actor of the node and lets time pass until it answers, [actors.ErrDeadLetter] where there is none or
// [actors.ErrTimeout] after limit.
func (n *Node) Ask(name string, message any, limit time.Duration) (any, error) {
	var got any
	var err error
	done := false
	n.Request(name, message, limit, func(answer any, failed error) { got, err, done = answer, failed, true })
	n.world.RunUntil(func() bool { return done }, limit+time.Second)
	if !done {
		return nil, actors.ErrTimeout // the seed has failed
	}
	return got, err
}

// Request sends a request to an actor of the node and returns at once. end is called exactly once, with the answer or an error.
func (n *Node) Request(name string, message any, limit time.Duration, end func(answer any, err error)) {
	if !n.ask(name, message, limit, end) {
		end(nil, actors.ErrDeadLetter)
	}
}

// Status returns the status of the node's replica of the metadata, an empty one if there is no answer.
func (n *Node) Status() *consensus.Status {
	status, err := n.groupStatus(n.world.mainGroup())
	if err != nil {
		return &consensus.Status{}
	}
	return status
}

// Deliver gives an actor of the node a message as though it had arrived on another node's connection. So a test can repeat or forge
// messages.
func (n *Node) Deliver(from *Node, name string, message proto.Message) {
	if !n.Up() || !from.Up() {
		return
	}
	identity := from.disk.Identity()
	in := &actors.Inbound{Class: actors.Control, Message: message, Peer: &actors.PeerInfo{
		NodeID: from.NodeID(), Name: fmt.Sprintf("n%d", from.ID()), ClusterID: identity.ClusterID, DirectoryID: identity.DirectoryID,
		Generation: from.disk.Generation(), Address: from.Address(), GossipAddress: from.gossipAddress(),
	}}
	if process, there := n.System().ProcessRegistry.GetLocal(name); there {
		process.SendUserMessage(n.System().NewLocalPID(name), in)
	}
}

// PutNow writes a key and waits for the outcome.
func (c *Client) PutNow(n *Node, key, value string) Outcome {
	return c.wait(func(done func(Outcome)) { c.Put(n, key, value, done) })
}

// GetNow reads a key linearizably and waits; the value counts where the outcome is OK.
func (c *Client) GetNow(n *Node, key string) (string, Outcome) {
	outcome := c.wait(func(done func(Outcome)) { c.Get(n, key, done) })
	if outcome != OK {
		return "", outcome
	}
	return c.history[len(c.history)-1].Output.(string), OK
}

func (c *Client) wait(begin func(func(Outcome))) Outcome {
	outcome, done := Unknown, false
	begin(func(o Outcome) { outcome, done = o, true })
	c.world.RunUntil(func() bool { return done }, load.ClientTimeout+time.Second)
	return outcome
}

// PutEventually writes a key through a node, and retries until the write succeeds. After limit the seed fails.
func (w *World) PutEventually(client int, n *Node, key, value string, limit time.Duration) {
	c, done := w.Client(client), false
	var next func(Outcome)
	next = func(o Outcome) {
		if done = o == OK; !done && w.Failure() == nil {
			w.After(50*time.Millisecond, func() { c.Put(n, key, value, next) })
		}
	}
	c.Put(n, key, value, next)
	w.Require("a write goes through", w.RunUntil(func() bool { return done }, limit), "%s=%s through node %d not within %v", key, value, n.ID(), limit)
}

// runsGroup reports whether the node has an actor for a Raft group.
func (n *Node) runsGroup(group string) bool {
	_, runs := n.System().ProcessRegistry.GetLocal(actors.RaftName(group))
	return runs
}

// groupStatus asks the node's replica of a group, and runs the world until it answers.
func (n *Node) groupStatus(group string) (*consensus.Status, error) {
	return consensus.Reply[*consensus.Status](n.Ask(actors.RaftName(group), &consensus.GetStatus{}, time.Second))
}
