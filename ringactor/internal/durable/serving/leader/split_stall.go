package leader

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/backupholds"
)

// A split is stuck if it has no room, has made no progress for splitPatience, or has begun its copy
// more than splitAttempts times.
const (
	splitPatience = time.Minute
	splitAttempts = 10
)

// stall reports a stuck split to operators. Followers watch the split too, because the leader may change so often that
// no single leader would see it last for long.
type stall struct {
	*shared

	child        uint64        // the new partition's group id, 0 while there is no split
	firstAttempt uint64        // the share's attempt number when this server first saw the child
	progressAt   time.Duration // when records were last copied or swept out
	failure      string        // what has gone wrong last
	noRoom       string        // the child's refusal, until it takes records again
	reported     bool          // the status has a finding
}

// follow starts watching afresh if the metadata show another split than before.
func (st *stall) follow() {
	g, directory := st.p.Group, st.p.Directory()
	child := directory.Partition(g.Kind, directory.Kind(g.Kind).NextChild(g.Partition)).FillingID()
	child = cmp.Or(child, st.head.Share.GetSealedFor())
	if child != st.child {
		attempt := st.replica.State().Share.GetAttempt()
		*st = stall{shared: st.shared, child: child, firstAttempt: attempt, progressAt: st.env.Boot(), reported: st.reported}
	}
}

// review keeps a finding in the status while this node leads and the split is stuck.
func (st *stall) review(ctx actor.Context) {
	st.follow()
	problem, kind := actors.Problem{Cause: finding.SplitStuck.Cause, Group: st.name}, st.p.Group.Kind
	if !st.leads() {
		st.progressAt, st.failure, st.noRoom = st.env.Boot(), "", ""
	} else if why, remedy := st.whyStuck(); why != "" {
		problem.Message = fmt.Sprintf("the split of partition %d %s", st.p.Group.Partition, why)
		problem.NextStep = fmt.Sprintf(`%s, and it goes on by itself; or cancel it with "rivven-node kinds split %s --stop"`, remedy, kind)
	}
	if problem.Message != "" || st.reported {
		actors.ReportProblem(ctx.ActorSystem(), problem)
	}
	st.reported = problem.Message != ""
}

// whyStuck explains why the split is stuck, and what an operator can do. Both results are empty if it isn't stuck.
func (st *stall) whyStuck() (why, remedy string) {
	attempt := st.head.Share.GetAttempt()
	inspect := fmt.Sprintf(`solve what "rivven-node kinds describe %s" and the other findings show`, st.p.Group.Kind)
	switch {
	case st.child == 0:
		return "", ""
	case st.noRoom != "":
		_, reason, _ := strings.Cut(st.noRoom, "because ") // the rest speaks of a request
		return "waits for room: " + cmp.Or(reason, st.noRoom), "free the disk, delete data or raise budget.state_mib"
	case attempt > st.firstAttempt+splitAttempts:
		why = fmt.Sprintf("has begun its copy %d times", attempt-st.firstAttempt)
		return why + ": " + cmp.Or(st.failure, "changes of leader interrupt it"), inspect
	case st.env.Boot()-st.progressAt < splitPatience:
		return "", ""
	case !st.serving:
		why, remedy = "its leader doesn't serve yet", inspect
	case st.course().Phase.Ends():
		why, remedy = "the metadata don't record its end", inspect
	case backupholds.Any(st.head.Tx()):
		why, remedy = "a backup holds the partition", "let the backup end"
	default:
		why, remedy = cmp.Or(st.failure, "the new partition doesn't keep up"), inspect
	}
	return "has made no progress for a minute: " + why, remedy
}

func (st *stall) endTerm(ctx actor.Context) { st.review(ctx) }
