package replies

import (
	"iter"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
)

// This file stores the answers to requests that their callers have given an id. Unlike a session, an id
// outlives the caller's process, and is forgotten after a time.

// These constants affect the result of applying an entry, so all replicas must use the same values.
const (
	// IDRetention is for how long after RequestID.TimeMs an id is remembered.
	IDRetention = 10 * time.Minute
	// MaxIDsWithoutClock is the maximum number of request ids of a partition that has no clock yet. Applying
	// an entry of the first releases deletes the oldest ids above this limit.
	MaxIDsWithoutClock = 100_000
	// IDsForgottenPerEntry limits how many expired request ids one log entry removes. It is more than an entry adds on
	// average, so expired ids don't pile up.
	IDsForgottenPerEntry = 1024
)

var (
	// RequestIDs stores the request ids with their answers, ordered by key.
	RequestIDs = store.Declare(store.Spec[*RequestID]{
		ID:      5,
		Key:     func(r *RequestID) string { return keyOf(r.GetKey(), r.GetId()) },
		Indexes: []*store.Index[*RequestID]{byTime},
		OwnerAt: table.Text,
		Reads: func(key string, id []byte) (string, bool) {
			if len(id) == 0 {
				return "", false
			}
			return keyOf(key, id), true
		},
		Format: &store.Format[*RequestID]{Kind: 4, Rank: 5, Family: store.Keys, Overhead: 224},
	})
	byTime = &store.Index[*RequestID]{ID: 6, Key: func(r *RequestID) (string, bool) {
		return table.AtTime(r.GetTimeMs(), keyOf(r.GetKey(), r.GetId())), true
	}}
)

func keyOf(key string, id []byte) string { return table.Prefix(key).With(string(id)) }

// ByID returns the stored record, with the answer, of the key's request with the given id, or nil.
func ByID(tx *store.Tx, key string, id []byte) *RequestID { return RequestIDs.Get(tx, keyOf(key, id)) }

// ForgetID removes a request id and its answer, whatever its age.
func ForgetID(tx *store.Tx, key string, id []byte) { RequestIDs.Delete(tx, keyOf(key, id)) }

// IDsByTime iterates over the times of the request ids and their positions in RequestIDs, the oldest first.
func IDsByTime(tx *store.Tx) iter.Seq2[int64, string] { return byTime.Rows(tx).Times("") }

// ExpireIDs deletes up to IDsForgottenPerEntry request ids that are older than IDRetention. Without hasClock, the oldest ids
// above MaxIDsWithoutClock count as expired too. It is the last step of applying every log entry.
func ExpireIDs(tx *store.Tx, nowMs int64, hasClock bool) {
	var expired []string
	for timeMs, at := range IDsByTime(tx) {
		tooMany := !hasClock && RequestIDs.Len(tx)-len(expired) > MaxIDsWithoutClock
		if timeMs >= nowMs-IDRetention.Milliseconds() && !tooMany || len(expired) == IDsForgottenPerEntry {
			break
		}
		expired = append(expired, at)
	}
	for _, at := range expired {
		RequestIDs.Delete(tx, at)
	}
}

// WithAnswer returns a request id with its answer filled in. In a log entry, the record may carry just a reference to
// the answer that the router's session stores.
func WithAnswer(tx *store.Tx, r *RequestID) *RequestID {
	if r.GetAnsweredTo() == 0 {
		return r
	}
	reply := AnswerTo(tx, r.GetAnsweredTo(), r.GetReply().GetNumber())
	return &RequestID{Key: r.Key, Id: r.Id, TimeMs: r.TimeMs, MessageType: r.MessageType, Input: r.Input, Reply: reply}
}

// TypeOf hashes the name of a message's type, for RequestID.MessageType.
func TypeOf(message *anypb.Any) uint64 {
	url := message.GetTypeUrl()
	return xxhash.Sum64String(url[strings.LastIndexByte(url, '/')+1:])
}
