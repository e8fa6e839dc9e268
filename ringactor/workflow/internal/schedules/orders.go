package schedules

import (
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/schedulepolicy"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// The message of operators. No signal can have the last part of its name, which is its path over HTTP.
var (
	OrderType   = plain.NewType(plain.Name("workflow", "runtime", "Schedule"), plain.For[Order]())
	ReceiptType = plain.NewType(plain.Name("workflow", "runtime", "Schedule", "Result"), plain.For[Receipt]())
)

// Order is a command for a schedule. Its verb says which of the other fields count.
type Order struct {
	Do Verb

	Cron    string
	Input   plain.Encoded
	Policy  schedulepolicy.Policy
	Options stored.Terms

	Note        string    // of a pause
	First, Last time.Time // of a backfill
}

// Setting is the input of the method Schedule.
type Setting struct {
	Cron  string
	Input plain.Encoded
}

// Verb says what an order asks for. The values are stored.
type Verb string

const (
	ToSet      Verb = "set"
	ToPause    Verb = "pause"
	ToResume   Verb = "resume"
	ToTrigger  Verb = "trigger"
	ToBackfill Verb = "backfill"
)

// Receipt is the answer to an order.
type Receipt struct {
	ID    string // of a triggered run
	Count int    // of backfilled times
}

// The stored values of workflow.Overlap and workflow.Missed.
const (
	overlapAllow  = ""
	overlapSkip   = "skip"
	overlapQueue  = "queue"
	overlapLatest = "latest"
	overlapCancel = "cancel"
	missedLatest  = ""
	missedAll     = "all"
)

func checkPolicy(p schedulepolicy.Policy) error {
	switch {
	case !slices.Contains([]string{overlapAllow, overlapSkip, overlapQueue, overlapLatest, overlapCancel}, p.Overlap):
		return protocol.Invalid("the policy has the Overlap %.100q: want none, skip, queue, latest or cancel", p.Overlap)
	case p.Missed != missedLatest && p.Missed != missedAll:
		return protocol.Invalid("the policy has the Missed %.100q: want none or all", p.Missed)
	case p.Missed == missedAll && p.Overlap != overlapAllow && p.Overlap != overlapQueue:
		return protocol.Invalid("the Overlap %q would keep only one of the missed times: use MissedAll with OverlapQueue or OverlapAllow", p.Overlap)
	case p.MaxDelay != 0 && p.MaxDelay < time.Second:
		return protocol.Invalid("the policy has the MaxDelay %v: want at least 1s, or 0 for no limit", p.MaxDelay)
	}
	return nil
}
