package coordwire

import "github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"

// Codes has each error of package coordapi with its code in the admin API.
var Codes = []struct {
	Error error
	Code  string
}{
	{coordapi.ErrUnknownOutcome, "unknown_outcome"},
	{coordapi.ErrNotFound, "not_found"},
	{coordapi.ErrConditionFailed, "condition_failed"},
	{coordapi.ErrLeaseEnded, "lease_ended"},
	{coordapi.ErrLocked, "locked"},
	{coordapi.ErrClaimReleased, "claim_released"},
	{coordapi.ErrHistoryLost, "cursor_lost"},
	{coordapi.ErrInvalid, "invalid"},
	{coordapi.ErrLimit, "limit_exceeded"},
	{coordapi.ErrUnsupported, "unsupported"},
	{coordapi.ErrUnavailable, "unavailable"},
}
