package client

import (
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

// The parameters that several operations share.
var (
	joinIDParam    = parameter{Name: "id", In: operation.Path, Description: "Derived from a join token."}
	nodeParam      = parameter{Name: "node", In: operation.Path, Type: operation.Number, Limits: "minimum=1"}
	topicParam     = parameter{Name: "name", In: operation.Path, Schema: "TopicName"}
	groupParam     = parameter{Name: "group", In: operation.Path}
	partitionParam = parameter{Name: "partition", In: operation.Path, Type: operation.Number}
	nameParam      = parameter{Name: "name", In: operation.Path, Limits: "minLength=1,maxLength=64"}
	kindParam      = parameter{Name: "name", In: operation.Path, Description: "The name of a kind."}
	kindKeyParam   = parameter{
		Name: "key", In: operation.Path, Limits: "minLength=1,maxLength=1024",
		Description: "At most 1,024 bytes of UTF-8, percent-encoded: a slash is %2F.",
	}
	indexParam       = parameter{Name: "index", In: operation.Path, Description: "The name of an index."}
	configKeyParam   = parameter{Name: "key", In: operation.Path, Limits: "minLength=1,maxLength=256"}
	leaseIDParam     = parameter{Name: "id", In: operation.Path, Type: operation.Number, Limits: "minimum=1", Description: "The id of a lease."}
	lockParam        = parameter{Name: "name", In: operation.Path, Limits: "minLength=1,maxLength=256"}
	lastEventIDParam = parameter{
		Name: "Last-Event-ID", In: operation.Header,
		Description: "The id of the last frame that the client has. It replaces the parameter after.",
	}
	followParam = parameter{
		Name: "follow", Type: operation.Flag, Limits: "default=true",
		Description: "false: end the stream after what has already happened.",
	}
	lostParam         = parameter{Name: "lost", Type: operation.Number, List: true, Limits: "minimum=1", Description: "The stopped nodes whose data is gone."}
	emptyParam        = parameter{Name: "empty", Type: operation.Flag, Description: "Partitions without a copy start empty."}
	otherClusterParam = parameter{Name: "other_cluster", Type: operation.Flag, Description: "The backup may have another cluster id."}
	copyGroupParam    = parameter{Name: "group", Description: "Replace one partition by a copy of this group that is set aside or has halted."}
	copyNodeParam     = parameter{Name: "node", Type: operation.Number, Limits: "minimum=1", Description: "The node that has that copy."}
	prefixParam       = parameter{Name: "prefix", Limits: "maxLength=256", Description: "Only names with this prefix."}
	afterParam        = parameter{Name: "after", Limits: "maxLength=256", Description: "Only names after this one: the last one of the previous page."}
	limitParam        = parameter{
		Name: "limit", Type: operation.Number, Limits: "maximum=1000",
		Description: "The highest number of entries. A page may be shorter although further entries follow.",
	}
	staleParam = parameter{
		Name: "stale", Type: operation.Flag,
		Description: "Read from this node's replica, which may be outdated, instead of asking the leader.",
	}
	cursorParam = parameter{
		Name:        "after",
		Description: "The id of the last frame that the client has, or now. Default: from the oldest event that is kept.",
	}
	waitsParam     = parameter{Name: relay.Waits, Type: operation.Flag, Description: "The request is expected to wait for long."}
	keyPrefixParam = parameter{Name: "prefix", Limits: "maxLength=1024", Description: "Only keys with this prefix."}
	afterKeyParam  = parameter{Name: "after", Limits: "maxLength=1024", Description: "Only keys after this one."}
	lockedKeyParam = parameter{
		Name: "key", Required: true, Limits: "minLength=1,maxLength=1024",
		Description: "The key at which the transaction is in doubt.",
	}
	transactionParam  = parameter{Name: "transaction", Required: true, Description: "The id in the key's lock."}
	oneKeyParam       = parameter{Name: "key", Limits: "minLength=1,maxLength=1024", Description: "The key. Give either this or all."}
	allKeysParam      = parameter{Name: "all", Type: operation.Flag, Description: "The whole kind."}
	nextParam         = parameter{Name: "after", Private: true, Description: "The field next of the previous answer."}
	pendingKeyParam   = parameter{Name: "key", Limits: "maxLength=1024", Description: "Only what belongs to this key."}
	pendingPlaceParam = parameter{Name: "place", Schema: "Place", Description: "Only what is in this place."}
	pendingTypeParam  = parameter{Name: "type", Description: "Only messages with this full name."}
	pendingIDParam    = parameter{Name: "id", Description: "The id of something that is pending."}
	allStuckParam     = parameter{Name: "all", Type: operation.Flag, Description: "All that is stuck."}
	equalParam        = parameter{
		Name: "equal", List: true, Private: true,
		Description: "The first values of the entries, once for each. Each is read as the type that the index holds, or refused: a " +
			"string, which may be in double quotes, a number, a bool, a UUID, or a time such as 2026-03-01T12:00:00Z, 2026-03-01 " +
			"or 7d (ago). null is nil.",
	}
	atLeastParam    = parameter{Name: "at_least", List: true, Private: true, Description: "A lower bound for the value after those of equal."}
	aboveParam      = parameter{Name: "above", List: true, Private: true, Description: "Like at_least, without the bound itself."}
	atMostParam     = parameter{Name: "at_most", List: true, Private: true, Description: "An upper bound for the value after those of equal."}
	belowParam      = parameter{Name: "below", List: true, Private: true, Description: "Like at_most, without the bound itself."}
	startsWithParam = parameter{Name: "starts_with", Private: true, Description: "A prefix of the string after the values of equal."}
	pageParam       = parameter{Name: "after", Private: true, Description: `The "next" of the page before.`}
	ifMatchParam    = parameter{Name: "If-Match", In: operation.Header, Description: "A revision in double quotes."}
	waitParam       = parameter{
		Name: "wait_ms", Type: operation.Number, Limits: "maximum=60000",
		Description: "How long the answer may wait. It may come earlier, also without a change.",
	}
)
