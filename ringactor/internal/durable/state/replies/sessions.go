package replies

import (
	"iter"
	"math"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// This file stores what a durable partition remembers of the routers that send it requests: one session for each
// node, and the answers that the node has not confirmed.
//
// An answer is stored by the entry that has its request's effects. So a router may send a request
// again, to any later leader, and gets the same answer without a second effect.

// SessionLifetime is for how long an unused session is remembered. Routers give up a request long before.
const SessionLifetime = time.Hour

// Sessions and their answers stay in memory, because almost every entry changes them and the routers
// limit their number.
var (
	Sessions = store.DeclareResident(func(x *Session) string { return keyOfNode(x.GetNodeId()) },
		store.Format[*Session]{Kind: 2, Rank: 2, Family: store.Keys, Overhead: 128})
	Answers = store.DeclareResident(func(a *Answer) string { return keyOfAnswer(a.GetNodeId(), a.GetReply().GetNumber()) },
		store.Format[*Answer]{Kind: 5, Rank: 3, Family: store.Keys, Overhead: 272})
)

func keyOfNode(node uint64) string { return make(table.Key, 0, 8).Uint(node).String() }

func keyOfAnswer(node, number uint64) string {
	return make(table.Key, 0, 16).Uint(node).Uint(number).String()
}

// SessionOf returns the session of a node's router, nil if it has none.
func SessionOf(tx *store.Tx, node uint64) *Session { return Sessions.Get(tx, keyOfNode(node)) }

// SessionsFrom iterates over the sessions in order of node id, starting at node.
func SessionsFrom(tx *store.Tx, node uint64) iter.Seq[*Session] {
	return Sessions.From(tx, keyOfNode(node))
}

// AnswerTo returns the answer to a request of a node's session, nil if there is none.
func AnswerTo(tx *store.Tx, node, number uint64) *protocol.Reply {
	return Answers.Get(tx, keyOfAnswer(node, number)).GetReply()
}

// AnswersAfter iterates over the answers in a node's session with numbers above after.
func AnswersAfter(tx *store.Tx, node, after uint64) iter.Seq[*Answer] {
	all := Answers.From(tx, keyOfAnswer(node, after+1))
	return func(yield func(*Answer) bool) {
		all(func(a *Answer) bool { return a.GetNodeId() == node && yield(a) })
	}
}

// AddToSession adds answers to the session of a router, and forgets those that it has confirmed. A new process
// of the router's node replaces the session. nowMs is the partition's elapsed time.
func AddToSession(tx *store.Tx, a *Answered, nowMs int64) {
	node := a.GetNodeId()
	session := &Session{NodeId: node, Incarnation: a.GetIncarnation(), UpTo: a.GetUpTo(), TimeMs: nowMs}
	if old := SessionOf(tx, node); old.GetIncarnation() == a.GetIncarnation() {
		session.UpTo = max(session.UpTo, old.GetUpTo())
		forgetAnswers(tx, node, session.UpTo)
	} else {
		CloseSession(tx, node)
	}
	Sessions.Put(tx, session)
	answers := make([]*Answer, 0, len(a.GetReplies()))
	for i, r := range a.GetReplies() {
		if r.GetNumber() > session.UpTo {
			answers = append(answers, &Answer{NodeId: node, Reply: r, KeyHash: a.KeyHashAt(i)})
		}
	}
	Answers.PutAll(tx, answers)
}

// CloseSession removes a session and its answers.
func CloseSession(tx *store.Tx, node uint64) {
	forgetAnswers(tx, node, math.MaxUint64)
	Sessions.Delete(tx, keyOfNode(node))
}

func forgetAnswers(tx *store.Tx, node, upTo uint64) {
	Answers.DeleteRange(tx, keyOfAnswer(node, 0), keyOfAnswer(node, upTo))
}

// HashOf returns the Answer.KeyHash for a key, which is never 0. It is a stored format.
func HashOf(key string) uint32 { return max(uint32(keymap.Hash(key)>>32), 1) }

// Append adds a reply with the hash of its key, which is 0 if that is unknown.
func (x *Answered) Append(reply *protocol.Reply, keyHash uint32) {
	if keyHash != 0 {
		for len(x.KeyHashes) < len(x.Replies) {
			x.KeyHashes = append(x.KeyHashes, 0)
		}
		x.KeyHashes = append(x.KeyHashes, keyHash)
	}
	x.Replies = append(x.Replies, reply)
}

// KeyHashAt returns the hash of the key that has given the reply with an index, or 0.
func (x *Answered) KeyHashAt(i int) uint32 {
	if i < len(x.KeyHashes) {
		return x.KeyHashes[i]
	}
	return 0
}
