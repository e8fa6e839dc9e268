package testkit

import (
	"math/rand/v2"

	"google.golang.org/protobuf/proto"
)

// recentReplies is how many of the latest replies count as recent. Their tokens are likely to be still valid.
const recentReplies = 5

// machineRequests draws the commands and queries for one state of a [Machine]. The check of the rules and the cluster
// each have their own, because a token that one state has issued means nothing to the other.
type machineRequests struct {
	machine  Machine
	answered []operation
}

// remember keeps commands and queries with their replies, unless they were refused.
func (d *machineRequests) remember(operations ...operation) {
	for _, x := range operations {
		if !x.reply.refused {
			d.answered = append(d.answered, x)
		}
	}
}

func (d *machineRequests) command(r *rand.Rand) proto.Message {
	return d.draw(r, d.machine.Command, d.machine.CommandAfter)
}

func (d *machineRequests) query(r *rand.Rand) proto.Message {
	return d.draw(r, d.machine.Query, d.machine.QueryAfter)
}

// draw lets half of the requests follow an earlier reply. Most of those replies are recent, and the others supply stale tokens.
func (d *machineRequests) draw(r *rand.Rand, fresh func(*rand.Rand) proto.Message, after func(*rand.Rand, proto.Message, proto.Message) proto.Message) proto.Message {
	if after == nil || len(d.answered) == 0 || r.IntN(2) == 0 {
		return fresh(r)
	}
	candidates := d.answered
	if r.IntN(4) > 0 {
		candidates = candidates[max(len(candidates)-recentReplies, 0):]
	}
	earlier := candidates[r.IntN(len(candidates))]
	request := earlier.query
	if request == nil {
		request = earlier.entry.Command
	}
	if next := after(r, proto.Clone(request), proto.Clone(earlier.reply.message)); next != nil {
		return next
	}
	return fresh(r)
}
