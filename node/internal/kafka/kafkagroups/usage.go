package kafkagroups

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// Usage says how much each user takes of something that all of Kafka's clients share. A user is the name of a token,
// or a host if there are no tokens.
type Usage map[string]int

// Largest returns a sentence about the largest user. Only those may see it who may read users' data.
func (u Usage) Largest() string {
	var largest string
	for _, user := range slices.Sorted(maps.Keys(u)) {
		if u[user] > u[largest] {
			largest = user
		}
	}
	if largest == "" && u[largest] > 0 { // only groups lack a user: those that nobody has used since feature level 11
		return fmt.Sprintf("%d of them have no known owner", u[largest])
	}
	return fmt.Sprintf("%q has %d of them", cmp.Or(largest, "unknown"), u[largest])
}

// Problem returns a problem without a cause once four fifths of a limit are used, and otherwise the zero value.
func (u Usage) Problem(limit int, what, nextStep string) actors.Problem {
	total := 0
	for _, user := range slices.Sorted(maps.Keys(u)) {
		total += u[user]
	}
	if total < limit*4/5 {
		return actors.Problem{}
	}
	return actors.Problem{Message: fmt.Sprintf("Kafka's clients have %d %s, and the limit is %d", total, what, limit), Private: u.Largest(), NextStep: nextStep}
}

// reportUsage keeps the finding about the limits of groups current.
func (st *sessionTracker) reportUsage(groups []client.KafkaGroup) {
	owned, members := Usage{}, Usage{}
	for i := range groups {
		owned[groups[i].Owner]++
		members[groups[i].Owner] += groups[i].MemberCount
	}
	p := cmp.Or(
		owned.Problem(MaxGroups, "groups", `delete idle groups with "rivven-node consumers delete", by their names or with --owner NAME; try --dry-run first, because their offsets are lost`),
		members.Problem(maxSessions, "members of groups", "stop the clients that aren't needed, or revoke their token"),
	)
	if p != st.usage {
		st.usage = p
		p.Cause = string(client.CauseKafkaGroupsLimit)
		actors.ReportProblem(st.client.system, p)
	}
}
