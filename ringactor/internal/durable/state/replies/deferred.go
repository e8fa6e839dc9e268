package replies

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
)

// This file stores the requests and calls that a key has accepted, and will answer in a later turn.
//
// The turn that answers a request replaces its record with a request id, so the caller finds the answer where it would
// find the answer to any repeated request.

// MaxDeferredPerKey limits the requests whose replies one key has deferred. Deleting the key rejects them all in one turn.
const MaxDeferredPerKey = 1024

// ReasonDeleted is the reason with which a deferred request is rejected when its key is deleted. It is stored, and apps
// compare it.
const ReasonDeleted = "deleted"

// Deferred stores the requests whose answers are deferred, by key and id.
var Deferred = store.Declare(store.Spec[*OpenRequest]{ID: 128, Key: (*OpenRequest).Position, OwnerAt: table.Text})

func positionOf(key string, id []byte) string { return table.Prefix(key).With(string(id)) }

// Position returns where the record is in Deferred.
func (x *OpenRequest) Position() string { return positionOf(x.GetKey(), x.GetId()) }

// nonceBytes is the length of the nonce in a token.
const nonceBytes = 8

// Token returns the string that a handler keeps in order to answer the request in a later turn. Apps store it, so its
// format must not change: the nonce in big endian and the request id, in base64 for URLs without padding.
func (x *OpenRequest) Token() string {
	return base64.RawURLEncoding.EncodeToString(append(binary.BigEndian.AppendUint64(nil, x.GetNonce()), x.GetId()...))
}

// IDInToken returns the request id in a token, nil if the token is malformed.
func IDInToken(token string) []byte {
	decoded, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(decoded) <= nonceBytes {
		return nil
	}
	return decoded[nonceBytes:]
}

// DeferredByID returns the key's deferred request with the given request id, or nil.
func DeferredByID(tx *store.Tx, key string, id []byte) *OpenRequest {
	if Deferred.Len(tx) == 0 {
		return nil
	}
	return Deferred.Get(tx, positionOf(key, id))
}

// DeferredByToken returns the key's deferred request whose [OpenRequest.Token] is token, or nil.
func DeferredByToken(tx *store.Tx, key, token string) *OpenRequest {
	if open := DeferredByID(tx, key, IDInToken(token)); open != nil && open.Token() == token {
		return open
	}
	return nil
}

// DeferredOf iterates over the requests that a key has accepted and not yet answered.
func DeferredOf(tx *store.Tx, key string) iter.Seq[*OpenRequest] {
	return Deferred.Range(tx, table.Prefix(key).String(), "")
}

// CountDeferred returns the number of requests that a key has accepted and not yet answered.
func CountDeferred(tx *store.Tx, key string) (count int) {
	if Deferred.Len(tx) > 0 {
		for range Deferred.Rows(tx).Range(table.Prefix(key).String(), "") {
			count++
		}
	}
	return count
}

// IsPostponed reports whether the key has put off handling the message, and not only answering it.
func (x *OpenRequest) IsPostponed() bool { return x.GetOrder() != 0 }

// Postponed returns the postponed messages of a key, the oldest first. They don't count towards MaxDeferredPerKey.
func Postponed(tx *store.Tx, key string) (all []*OpenRequest) {
	for open := range DeferredOf(tx, key) {
		if open.IsPostponed() {
			all = append(all, open)
		}
	}
	slices.SortFunc(all, func(a, b *OpenRequest) int { return cmp.Compare(a.GetOrder(), b.GetOrder()) })
	return all
}

// HasTooManyDeferred reports whether a key has deferred more than MaxDeferredPerKey replies, not counting its postponed messages.
func HasTooManyDeferred(tx *store.Tx, key string) bool {
	if Deferred.Len(tx) <= MaxDeferredPerKey { // counting takes as long as the key has deferred replies
		return false
	}
	excess := CountDeferred(tx, key) - MaxDeferredPerKey
	return excess > 0 && excess > len(Postponed(tx, key))
}
