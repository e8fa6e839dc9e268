package durable

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// The backups of a node and the test kit use these messages, and can't import the packages that declare them.
type (
	// Entry is the command that a partition replicates. Apps don't need it.
	Entry = entry.Entry
	// Key is the state of a key in an [Entry]. Apps don't need it.
	Key = keystates.Key
	// RequestID is a remembered answer in an [Entry]. Apps don't need it.
	RequestID = replies.RequestID
	// Requests is what a router sends to a server. Apps don't need it.
	Requests = protocol.Requests
	// GetInfo is the query for an [Info]. Apps don't need it.
	GetInfo = replica.GetInfo
	// Info describes the state of a replica. Apps don't need it.
	Info = replica.Info
	// Hold is the command by which a backup holds a partition. Apps don't need it.
	Hold = backupholds.Hold
	// Held is the result of a [Hold]. Apps don't need it.
	Held = backupholds.Held
	// HoldStep says what a [Hold] does. Apps don't need it.
	HoldStep = backupholds.Hold_Step
)

// The steps of a [Hold].
const (
	HoldBegin = backupholds.Hold_STEP_BEGIN
	HoldRenew = backupholds.Hold_STEP_RENEW
	HoldEnd   = backupholds.Hold_STEP_END
)
