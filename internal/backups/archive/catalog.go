package archive

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
)

// Stored format: the keys in the metadata, whose values are JSON, and the version of an index.
const (
	// KeyPrefix begins all of them. They contain secrets, so no reader of keys may see them.
	KeyPrefix   = "cluster$archive/"
	indexPrefix = KeyPrefix + "logs/"
	ringPrefix  = KeyPrefix + "keys/"
	stateKey    = KeyPrefix + "state"
	wantedKey   = KeyPrefix + "point-wanted"
	indexFormat = 1
)

// maxConflicts is how often a change begins again because another has come first.
const maxConflicts = 8

// Record is a key of the metadata. One that doesn't exist has the revision 0.
type Record struct {
	Key      string
	Value    []byte
	Revision uint64
}

// Fence makes a change of an index depend on its partition. The zero value sets no condition.
type Fence struct {
	// Epoch must still be the partition's leader epoch.
	Epoch uint64
	// IsDeleted requires that the topic doesn't exist.
	IsDeleted bool
}

// Write replaces a record if that still has its revision. A nil value deletes it.
type Write struct {
	Record
	Log   logcopy.Key
	Fence Fence
}

// Metadata is a node's copy of the cluster's metadata, which may lag, but never goes back.
type Metadata interface {
	// Cluster returns the cluster's id, and Index the log index that the copy has reached.
	Cluster() string
	Index() uint64
	HasTopic(logcopy.Key) bool
	Get(key string) Record
	List(prefix string) []Record
	// Write returns once the copy shows the change. After a refusal, it waits a moment for another change of the key.
	Write(context.Context, Write) error
}

// Catalog reads and changes what the metadata knows of the archives. It is safe for concurrent use.
type Catalog struct {
	Metadata

	// mu guards decoded, which has the last result for each key.
	mu      sync.Mutex
	decoded map[string]decoded
}

type decoded struct {
	Record
	value any
}

// decode calls parse only if a record has changed.
func (c *Catalog) decode(r Record, parse func() any) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last, ok := c.decoded[r.Key]; ok && last.Revision == r.Revision && bytes.Equal(last.Value, r.Value) {
		return last.value
	}
	const most = 1 << 17 // more than the metadata has keys, so only those of deleted topics can fill it
	if c.decoded == nil || len(c.decoded) > most {
		c.decoded = map[string]decoded{}
	}
	value := parse()
	c.decoded[r.Key] = decoded{r, value}
	return value
}

// IndexKey returns the key with the index of a log.
func IndexKey(topicID string, partition uint32) string {
	return IndexPrefix(topicID) + strconv.FormatUint(uint64(partition), 10)
}

// IndexPrefix begins the keys of all indexes of a topic.
func IndexPrefix(topicID string) string { return indexPrefix + topicID + "/" }

// DecodeIndex returns nil if a record doesn't exist.
func DecodeIndex(r Record) *Index {
	if r.Revision == 0 {
		return nil
	}
	x := &Index{Revision: r.Revision}
	err := json.Unmarshal(r.Value, x)
	if err == nil && x.Format != indexFormat {
		err = fmt.Errorf("it has the format %d, and this version knows %d", x.Format, indexFormat)
	}
	if err != nil {
		return &Index{Revision: r.Revision, Err: fmt.Errorf("the index of its archive can't be read: %w", err)}
	}
	return x
}

// Encode returns the value of the index's key.
func (x *Index) Encode() []byte {
	x.Format = indexFormat
	value, _ := json.Marshal(x) // its entries never fail
	return value
}

func (c *Catalog) indexIn(r Record) *Index {
	if r.Revision == 0 {
		return nil
	}
	x, _ := c.decode(r, func() any { return DecodeIndex(r) }).(*Index)
	return x
}

// IndexAt returns the index under a result of IndexKey, or nil if the log has none.
func (c *Catalog) IndexAt(key string) *Index {
	if x := c.indexIn(c.Get(key)); x != nil && !x.IsPurged {
		return x
	}
	return nil
}

// IndexOf returns nil if a log has no index.
func (c *Catalog) IndexOf(log logcopy.Key) *Index {
	return c.IndexAt(IndexKey(log.TopicID, log.Partition))
}

// Log is a log with its index.
type Log struct {
	logcopy.Key
	*Index
}

// Logs returns all logs that have an index, including those of deleted topics.
func (c *Catalog) Logs() (all []Log) {
	for _, r := range c.List(indexPrefix) {
		id, number, _ := strings.Cut(strings.TrimPrefix(r.Key, indexPrefix), "/")
		partition, _ := strconv.ParseUint(number, 10, 32) // only IndexKey makes these keys
		x := c.indexIn(r)
		all = append(all, Log{logcopy.Key{Topic: x.Topic, TopicID: id, Partition: uint32(partition)}, x})
	}
	return all
}

// change replaces a record with what next makes of it, and begins again if somebody else has been faster. An attempt
// whose outcome is unknown looks like that too, so next may meet its own result.
func (c *Catalog) change(ctx context.Context, w Write, next func(Record) ([]byte, error)) error {
	for conflicts := 0; ; conflicts++ {
		old := c.Get(w.Key)
		value, err := next(old)
		if err != nil || bytes.Equal(value, old.Value) {
			return err
		}
		w.Value, w.Revision = value, old.Revision
		err = c.Write(ctx, w)
		if err == nil || conflicts == maxConflicts || c.Get(w.Key).Revision == old.Revision {
			return err
		}
	}
}

// ErrChanged means that the reason for a change of an index no longer holds.
var ErrChanged = errors.New("the index of its archive has changed meanwhile")

func writeOf(log logcopy.Key, f Fence) Write {
	return Write{Record: Record{Key: IndexKey(log.TopicID, log.Partition)}, Log: log, Fence: f}
}

// Create gives a log its first index.
func (c *Catalog) Create(ctx context.Context, log logcopy.Key, f Fence, x *Index) error {
	return c.change(ctx, writeOf(log, f), func(old Record) ([]byte, error) {
		if old.Revision != 0 {
			return nil, ErrChanged
		}
		return x.Encode(), nil
	})
}

// Update lets edit change a copy of a log's index, and stores that.
func (c *Catalog) Update(ctx context.Context, log logcopy.Key, f Fence, edit func(*Index) error) error {
	return c.change(ctx, writeOf(log, f), func(old Record) ([]byte, error) {
		x := c.indexIn(old)
		switch {
		case x == nil || x.IsPurged:
			return nil, ErrChanged
		case x.Err != nil:
			return nil, x.Err
		}
		x = x.clone()
		err := edit(x)
		return x.Encode(), err
	})
}

// Purge marks the index of a deleted topic for the deletion of its objects. It returns the revision for Remove, and fails
// unless the index is as the caller has seen it.
func (c *Catalog) Purge(ctx context.Context, l Log) (revision uint64, _ error) {
	w := writeOf(l.Key, Fence{IsDeleted: !l.IsPurged})
	w.Value = (&Index{Topic: l.Key.Topic, Owner: l.Owner, IsPurged: true}).Encode()
	w.Revision = l.Revision
	if err := c.Write(ctx, w); err != nil {
		return 0, err
	}
	if now := c.indexIn(c.Get(w.Key)); now != nil && now.IsPurged {
		return now.Revision, nil
	}
	return 0, ErrChanged
}

// Remove deletes an index whose objects are gone.
func (c *Catalog) Remove(ctx context.Context, log logcopy.Key, revision uint64) error {
	w := writeOf(log, Fence{})
	w.Revision = revision
	return c.Write(ctx, w)
}

// State returns the state of this cluster, which is immutable. Its Cluster is "" if there is none yet.
func (c *Catalog) State() *State { return c.stateIn(c.Get(stateKey)) }

func (c *Catalog) stateIn(r Record) *State {
	s, _ := c.decode(r, func() any {
		s := &State{Revision: r.Revision}
		if json.Unmarshal(r.Value, s) != nil {
			return &State{}
		}
		return s
	}).(*State)
	if cluster := c.Cluster(); s.Cluster != cluster || s.Owner == "" {
		return &State{Owner: cluster}
	}
	return s
}

// UpdateState lets edit change a copy of the state, and stores that.
func (c *Catalog) UpdateState(ctx context.Context, edit func(*State) error) error {
	return c.change(ctx, Write{Record: Record{Key: stateKey}}, func(old Record) ([]byte, error) {
		s := *c.stateIn(old)
		s.SeenBy, s.Adopted = slices.Clone(s.SeenBy), slices.Clone(s.Adopted)
		err := edit(&s)
		s.Cluster = c.Cluster()
		value, _ := json.Marshal(&s) // it has only strings, numbers and truth values
		return value, err
	})
}

// Keys returns the keyring.
func (c *Catalog) Keys() (ring Keyring) {
	for _, r := range c.List(ringPrefix) {
		k, _ := c.decode(r, func() any {
			var k Key
			_ = json.Unmarshal(r.Value, &k) // it is then no valid key
			return k
		}).(Key)
		if k.isValid() {
			ring = append(ring, k)
		}
	}
	return ring
}

// Record returns the key as the metadata stores it.
func (k *Key) Record() Record {
	value, _ := json.Marshal(k) //nolint:gosec // no reader of keys sees it
	return Record{Key: fmt.Sprintf("%s%016x", ringPrefix, k.ID), Value: value}
}

// AddKey adds a key to the keyring. None is ever removed.
func (c *Catalog) AddKey(ctx context.Context, k *Key) error {
	return c.Write(ctx, Write{Record: k.Record()})
}

// WantPoint asks for a restore point before it is due.
func (c *Catalog) WantPoint(ctx context.Context) error {
	return c.change(ctx, Write{Record: Record{Key: wantedKey}}, func(Record) ([]byte, error) { return []byte("1"), nil })
}

// PointWanted returns the revision of that request, or 0.
func (c *Catalog) PointWanted() uint64 { return c.Get(wantedKey).Revision }

// EndPointWanted withdraws the request with a revision, but no later one.
func (c *Catalog) EndPointWanted(ctx context.Context, revision uint64) error {
	if revision == 0 || c.PointWanted() != revision {
		return nil
	}
	return c.Write(ctx, Write{Record: Record{Key: wantedKey, Revision: revision}})
}

// NoteLoss records what a reader of an index has found, once the marker has shown that it asked the right destination.
// It first stops all removals from the disks, unless the objects were borrowed: their owner may simply have expired them.
func (c *Catalog) NoteLoss(ctx context.Context, l Log, loss *LossError) error {
	isNews := func(x *Index) bool { return x != nil && x.Generation == l.Generation && x.IsNews(loss.Gap()) }
	if !isNews(c.IndexOf(l.Key)) {
		return nil
	}
	err := c.UpdateState(ctx, func(s *State) error {
		if loss.Owner == "" || loss.Owner == s.Owner || slices.Contains(s.Adopted, loss.Owner) {
			s.Loss = cmp.Or(s.Loss, fmt.Sprintf("%v: %v", l.Key, loss))
		}
		return nil
	})
	if err != nil {
		return err
	}
	return c.Update(ctx, l.Key, Fence{}, func(x *Index) error {
		if isNews(x) {
			x.AddGap(loss.Gap())
		}
		return nil
	})
}
