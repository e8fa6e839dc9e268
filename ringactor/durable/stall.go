package durable

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
)

// causeSplitStuck is the cause of the finding, as package node/client names it.
const causeSplitStuck = "split_stuck"

// A split is stuck if it has no room, has made no progress for splitPatience, or has begun its copy
// more than splitAttempts times.
const (
	splitPatience = time.Minute
	splitAttempts = 10
)

// stall watches a partition's split for operators. Followers keep it, too, because the leader may
// change so often that none of them would see the split last.
type stall struct {
	child        uint64        // the group id, 0 while there is no split
	firstAttempt uint64        // of the share when this server first saw the child
	progressAt   time.Duration // the last step of a copy or a sweep
	failure      string        // what has gone wrong last
	noRoom       string        // the child's refusal, until it takes records again
	reported     bool          // the status has a finding
}

// followSplit begins to watch the split that the metadata have now.
func (s *server) followSplit() {
	g, directory := s.cfg.Group, s.around.cluster.Directory()
	child := directory.Partition(g.Kind, directory.Kind(g.Kind).NextChild(g.Partition)).FillingID()
	if child = cmp.Or(child, s.head.share.GetSealedFor()); child != s.stall.child {
		attempt := s.cfg.Replica.State().share.GetAttempt()
		s.stall = stall{child: child, firstAttempt: attempt, progressAt: s.env.Boot(), reported: s.stall.reported}
	}
}

// reviewSplit keeps a finding in the status while this node leads and the split is stuck.
func (s *server) reviewSplit(ctx actor.Context) {
	s.followSplit()
	problem, kind := actors.Problem{Cause: causeSplitStuck, Group: s.name}, s.cfg.Group.Kind
	if !s.leads() {
		s.stall.progressAt, s.stall.failure, s.stall.noRoom = s.env.Boot(), "", ""
	} else if why, remedy := s.whyStuck(); why != "" {
		problem.Message = fmt.Sprintf("the split of partition %d %s", s.cfg.Group.Partition, why)
		problem.NextStep = fmt.Sprintf(`%s, and it goes on by itself; or cancel it with "rivven-node kinds split %s --stop"`, remedy, kind)
	}
	if problem.Message != "" || s.stall.reported {
		actors.ReportProblem(ctx.ActorSystem(), problem)
	}
	s.stall.reported = problem.Message != ""
}

// whyStuck returns "" unless the split is stuck.
func (s *server) whyStuck() (why, remedy string) {
	st, attempt := &s.stall, s.head.share.GetAttempt()
	inspect := fmt.Sprintf(`solve what "rivven-node kinds describe %s" and the other findings show`, s.cfg.Group.Kind)
	switch {
	case st.child == 0:
		return "", ""
	case st.noRoom != "":
		_, reason, _ := strings.Cut(st.noRoom, "because ") // the rest speaks of a request
		return "waits for room: " + cmp.Or(reason, st.noRoom), "free the disk, delete data or raise budget.state_mib"
	case attempt > st.firstAttempt+splitAttempts:
		why = fmt.Sprintf("has begun its copy %d times", attempt-st.firstAttempt)
		return why + ": " + cmp.Or(st.failure, "backups or changes of leader interrupt it"), "pause the backups, or " + inspect
	case s.env.Boot()-st.progressAt < splitPatience:
		return "", ""
	case s.course().ending != 0:
		why, remedy = "the metadata don't record its end", inspect
	case s.head.effectState().HoldCount() > 0:
		why, remedy = "a backup holds the partition", "let the backup end"
	default:
		why, remedy = cmp.Or(st.failure, "the new partition doesn't keep up"), inspect
	}
	return "has made no progress for a minute: " + why, remedy
}
