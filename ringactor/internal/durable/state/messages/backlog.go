package messages

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

const (
	// A key, or a pair of keys, is heavy if it accounts for at least 1/heavyShare of a queue's records or bytes.
	heavyShare = 8
	// backlogExamined bounds the records that BacklogOf reads.
	backlogExamined = 100_000
)

// Source identifies who has caused records in a queue: a key, or for the inbox the receiving and the sending key.
type Source struct{ Key, OtherKind, OtherKey string }

// Pair returns the two keys between which a message travels.
func (x *Pending) Pair() Source { return Source{x.GetKey(), x.GetOtherKind(), x.GetOtherKey()} }

// Backlog says which keys have filled a queue such as the outbox, so that its limit can hold back these keys and spare
// the rest. The zero value blames no key.
type Backlog struct {
	// Heavy contains the few sources that each account for a large part of the queue. Usage counts their records.
	Heavy map[Source]bool
	Usage Usage
}

// BacklogOf finds the keys that account for much of a queue, such as the outbox. It examines only the oldest records.
func BacklogOf(tx *store.Tx, place Place) Backlog {
	records := Kept(tx, 0)
	if place == Outbox {
		records = Outgoing(tx, 0)
	}
	bySource, left := map[Source]Usage{}, backlogExamined
	var sources []Source
	var all Usage
	for it := range records {
		if left == 0 {
			break
		}
		left--
		if it.GetPlace() != place {
			continue
		}
		source := Source{Key: it.GetKey()}
		if place == Inbox {
			source = it.Pair()
		}
		if bySource[source].Count == 1 { // a single record is no backlog
			sources = append(sources, source)
		}
		one := Usage{Count: 1, Bytes: it.SizeVT()}
		bySource[source], all = bySource[source].plus(one), all.plus(one)
	}
	backlog := Backlog{Heavy: map[Source]bool{}}
	for _, source := range sources {
		if u := bySource[source]; u.Count*heavyShare >= all.Count || u.Bytes*heavyShare >= all.Bytes {
			backlog.Heavy[source], backlog.Usage = true, backlog.Usage.plus(u)
		}
	}
	return backlog
}

func (u Usage) plus(o Usage) Usage { return Usage{Count: u.Count + o.Count, Bytes: u.Bytes + o.Bytes} }

// Facing returns how much of a queue's usage counts towards the limit for a key: all of it if the key is in Heavy, and
// otherwise only what the keys in Heavy have not caused.
func (b Backlog) Facing(key string, all Usage) Usage {
	if b.Heavy[Source{Key: key}] {
		return all
	}
	return Usage{Count: all.Count - b.Usage.Count, Bytes: all.Bytes - b.Usage.Bytes}
}
