package metadata

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// The reasons of refusals, in consensus.Refusal and consensus.Failed.
const (
	ReasonInvalid          = "invalid"           // the command is invalid for any state
	ReasonLimit            = "limit_exceeded"    // the state would exceed a limit
	ReasonNotFound         = "not_found"         // the node, topic, kind, partition or key does not exist
	ReasonAlreadyExists    = "already_exists"    // the topic or kind exists
	ReasonStaleEpoch       = "stale_epoch"       // the command is for an older epoch
	ReasonFutureEpoch      = "future_epoch"      // the command is for an epoch that the partition has not reached
	ReasonStaleVersion     = "stale_version"     // the partition of a kind has another version
	ReasonNotCreated       = "not_created"       // the group of a kind's partition may still be created
	ReasonStaleGeneration  = "stale_generation"  // the command is for another generation of the node
	ReasonRevisionMismatch = "revision_mismatch" // the configuration key has another revision
	ReasonNotInSync        = "not_in_sync"       // the leader would not be in the ISR
	ReasonISRTooSmall      = "isr_too_small"     // the ISR would be smaller than min ISR
	ReasonNodeUnavailable  = "node_unavailable"  // the node is not registered, or not alive
	ReasonNodeInUse        = "node_in_use"       // the node has replicas
	ReasonLeaseEnded       = "lease_ended"       // the lease does not exist
	ReasonLocked           = "locked"            // the claim would have to wait
	ReasonReleased         = "released"          // the lease has released a claim with this number or a higher one
)

func refuse(reason, format string, args ...any) error {
	return &consensus.Refusal{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

func halt(format string, args ...any) error {
	return fmt.Errorf("%w: %s", consensus.ErrHalt, fmt.Sprintf(format, args...))
}
