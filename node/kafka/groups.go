package kafka

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups/groupspb"
)

// groupsTimeout limits a request that asks many groups or topics. Package kafkagroups limits each single question.
const groupsTimeout = 15 * time.Second

// classicType is Kafka's name for the only type of groups that we have.
const classicType = "classic"

func init() {
	on(0, 9, (*call).joinGroup)
	on(0, 5, (*call).syncGroup)
	on(0, 4, (*call).heartbeat)
	on(0, 5, (*call).leaveGroup)
	on(0, 6, (*call).describeGroups)
	on(0, 5, (*call).listGroups)
	on(0, 2, (*call).deleteGroups)
}

// groupCode returns Kafka's code for the error of a request about a group. Whatever isn't a definite answer becomes
// NOT_COORDINATOR, because that is the one code after which all clients repeat these requests, except for OffsetFetch.
func groupCode(err error) int16 {
	if err == nil {
		return 0
	}
	if code, ok := errors.AsType[kafkagroups.Code](err); ok {
		return int16(code)
	}
	if theirs, ok := errors.AsType[*kerr.Error](err); ok {
		return theirs.Code
	}
	return kerr.NotCoordinator.Code
}

func isPassing(err error) bool { return groupCode(err) == kerr.NotCoordinator.Code }

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

func (c *call) callerOf(member string, instance *string, generation int32) *groupspb.Caller {
	return &groupspb.Caller{Member: member, Instance: orEmpty(instance), Generation: generation, Cluster: c.clusterForGroups()}
}

func (c *call) clusterForGroups() string {
	if !c.brokers.view.Load().isUpgraded {
		return ""
	}
	return c.Node.ClusterID()
}

func (c *call) checkGroup(group string) error {
	if !c.principal.Role.MayUseGroup(group) {
		return c.forbid(kerr.GroupAuthorizationFailed, group)
	}
	return nil
}

// mayDescribeGroup reports whether the client may find a group, and see its members and offsets.
func (c *call) mayDescribeGroup(group string) bool {
	return c.principal.Role.MayUseGroup(group) || c.principal.Role.Allows(access.ReadOnly)
}

func (c *call) checkDescribeGroup(group string) error {
	if !c.mayDescribeGroup(group) {
		return c.forbid(kerr.GroupAuthorizationFailed, group)
	}
	return nil
}

// checkRebalance is checkGroup for the requests that wait, which a draining node sends elsewhere. It serves the others
// until it closes their connections, because some clients give up a commit or their session when they are redirected.
func (c *call) checkRebalance(group string) error {
	if c.isRedirecting() {
		return kerr.NotCoordinator
	}
	return c.checkGroup(group)
}

// growAnswer claims memory for an answer that is put together from several reads, and has now reached a size. Only its
// first claim waits, because nobody may wait for a pool while holding some of it.
func (c *call) growAnswer(bytes int) error {
	const copies = 2 // the parts, and their encoding
	switch {
	case c.answerMemory.bytes == 0:
		return c.reserve(copies * bytes)
	case !c.answerMemory.tryGrow(copies * bytes):
		return errNoRoomForAnswer
	}
	return nil
}

var errNoRoomForAnswer = errors.New("the node has no memory for the answer")

func (c *call) joinGroup(r *kmsg.JoinGroupRequest, out *kmsg.JoinGroupResponse) {
	out.Generation, out.MemberID = -1, r.MemberID
	out.ErrorCode = groupCode(c.checkRebalance(r.Group))
	if out.ErrorCode != 0 {
		return
	}
	j := kafkagroups.Join{
		Member: r.MemberID, Instance: orEmpty(r.InstanceID), Client: c.clientID, Host: "/" + c.host(), ProtocolType: r.ProtocolType,
		Session:           time.Duration(r.SessionTimeoutMillis) * time.Millisecond,
		Rebalance:         time.Duration(r.RebalanceTimeoutMillis) * time.Millisecond,
		Cluster:           c.clusterForGroups(),
		WantsInvitation:   r.Version >= 4,
		CanSkipAssignment: r.Version >= 9,
	}
	if r.Version == 0 {
		j.Rebalance = j.Session
	}
	for _, p := range r.Protocols {
		j.Protocols = append(j.Protocols, kafkagroups.Protocol{Name: p.Name, Metadata: p.Metadata})
	}
	if r.ProtocolType == kafkagroups.ConsumerProtocol && len(r.Protocols) > 0 {
		j.Subscription = hashTopics(r.Protocols[0].Metadata)
	}
	a, err := c.ownedGroups().Join(c.ctx, r.Group, j)
	out.ErrorCode = groupCode(err)
	if a.GetMember() != "" {
		out.MemberID = a.Member
	}
	if err != nil {
		return
	}
	out.Generation = a.Generation
	out.ProtocolType, out.Protocol = &a.ProtocolType, &a.Protocol
	out.LeaderID, out.SkipAssignment = a.Leader, a.SkipsAssignment
	for _, m := range a.Members {
		out.Members = append(out.Members, kmsg.JoinGroupResponseMember{MemberID: m.Id, InstanceID: orNull(m.Instance), ProtocolMetadata: m.Metadata})
	}
}

// hashTopics hashes the topics with which a consumer's metadata begins, whatever their order.
func hashTopics(metadata []byte) (sum uint64) {
	kafkagroups.VisitSubscription(metadata, func(topic []byte) { sum += xxhash.Sum64(topic) })
	return sum
}

func (c *call) syncGroup(r *kmsg.SyncGroupRequest, out *kmsg.SyncGroupResponse) {
	out.ErrorCode = groupCode(c.checkRebalance(r.Group))
	if out.ErrorCode != 0 {
		return
	}
	if r.Version >= 5 && (r.ProtocolType == nil || r.Protocol == nil) {
		out.ErrorCode = kerr.InconsistentGroupProtocol.Code
		return
	}
	s := &groupspb.Sync{Caller: c.callerOf(r.MemberID, r.InstanceID, r.Generation), ProtocolType: orEmpty(r.ProtocolType), Protocol: orEmpty(r.Protocol)}
	for _, a := range r.GroupAssignment {
		s.Assignments = append(s.Assignments, &groupspb.Assignment{Member: a.MemberID, Data: a.MemberAssignment})
	}
	a, err := c.groups.Sync(c.ctx, r.Group, s)
	out.ErrorCode, out.MemberAssignment = groupCode(err), a.GetAssignment()
	if err == nil {
		out.ProtocolType, out.Protocol = r.ProtocolType, r.Protocol
	}
}

func (c *call) heartbeat(r *kmsg.HeartbeatRequest, out *kmsg.HeartbeatResponse) {
	err := c.checkGroup(r.Group)
	if err == nil {
		err = c.groups.Heartbeat(c.ctx, r.Group, c.callerOf(r.MemberID, r.InstanceID, r.Generation))
	}
	out.ErrorCode = groupCode(err)
}

func (c *call) leaveGroup(r *kmsg.LeaveGroupRequest, out *kmsg.LeaveGroupResponse) {
	out.ErrorCode = groupCode(c.checkGroup(r.Group))
	if out.ErrorCode != 0 {
		return
	}
	leavers := r.Members
	if r.Version < 3 {
		leavers = []kmsg.LeaveGroupRequestMember{{MemberID: r.MemberID}}
	}
	var members []*groupspb.Caller
	for _, m := range leavers {
		members = append(members, c.callerOf(m.MemberID, m.InstanceID, -1))
	}
	// Some clients close their connection without waiting for this answer.
	codes, err := c.groups.Leave(c.awake, r.Group, members...)
	out.ErrorCode = groupCode(err)
	for i, code := range codes {
		out.Members = append(out.Members, kmsg.LeaveGroupResponseMember{MemberID: leavers[i].MemberID, InstanceID: leavers[i].InstanceID, ErrorCode: int16(code)})
		if r.Version < 3 {
			out.ErrorCode = int16(code)
		}
	}
}

func (c *call) describeGroups(r *kmsg.DescribeGroupsRequest, out *kmsg.DescribeGroupsResponse) {
	ctx, cancel := context.WithTimeout(c.ctx, groupsTimeout)
	defer cancel()
	bytes := 0
	var err error
	for _, name := range r.Groups {
		g := kmsg.NewDescribeGroupsResponseGroup()
		g.Group = name
		if !isPassing(err) { // otherwise the client has to ask again anyway
			err = c.describeGroup(ctx, &g, &bytes)
		}
		g.ErrorCode = groupCode(err)
		if err == nil && r.IncludeAuthorizedOperations {
			g.AuthorizedOperations = c.groupOperations(name)
		}
		out.Groups = append(out.Groups, g)
	}
}

// describeGroup fills in a group, and adds its size to bytes.
func (c *call) describeGroup(ctx context.Context, g *kmsg.DescribeGroupsResponseGroup, bytes *int) error {
	if err := c.checkDescribeGroup(g.Group); err != nil {
		return err
	}
	a, err := c.groups.Describe(ctx, g.Group)
	if errors.Is(err, kafkagroups.NoSuchGroup) {
		g.State = "Dead"
		if c.version < 6 {
			return nil
		}
		g.ErrorMessage = new("Group " + g.Group + " not found.") // Kafka's own words, which its commands print
	}
	if err != nil {
		return err
	}
	for _, m := range a.Members {
		*bytes += elementCost + len(m.Id) + len(m.Instance) + len(m.Metadata) + len(m.Assignment)
	}
	if err := c.growAnswer(*bytes); err != nil {
		return err
	}
	g.State, g.ProtocolType = kafkagroups.StateOf(a.Phase), a.ProtocolType
	if a.Phase == groupspb.Phase_PHASE_STABLE {
		g.Protocol = a.Protocol
	}
	for _, m := range a.Members {
		g.Members = append(g.Members, kmsg.DescribeGroupsResponseGroupMember{
			MemberID: m.Id, InstanceID: orNull(m.Instance), ClientID: m.Client, ClientHost: m.Host, ProtocolMetadata: m.Metadata, MemberAssignment: m.Assignment,
		})
	}
	return nil
}

// listGroups names only the groups that FindCoordinator sends to this node, because clients ask all brokers and join the answers.
func (c *call) listGroups(r *kmsg.ListGroupsRequest, out *kmsg.ListGroupsResponse) {
	const scanBytes = 4 << 20 // what a scan holds at a time
	if c.principal.Role == "" {
		out.ErrorCode = groupCode(c.forbid(kerr.ClusterAuthorizationFailed, ""))
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, groupsTimeout)
	defer cancel()
	view := c.clientView()
	isWanted := wantedPhases(r)
	err := c.reserve(scanBytes + kafkagroups.MaxGroups*elementCost)
	if err == nil {
		err = c.groups.List(ctx, func(name string, g *groupspb.Group) {
			if isWanted[g.Phase] && view.forKey(name).NodeID == view.self.NodeID && c.mayDescribeGroup(name) {
				out.Groups = append(out.Groups, kmsg.ListGroupsResponseGroup{
					Group: name, ProtocolType: g.ProtocolType, GroupState: kafkagroups.StateOf(g.Phase), GroupType: classicType,
				})
			}
		})
	}
	if err != nil {
		out.Groups, out.ErrorCode = nil, kerr.CoordinatorLoadInProgress.Code
	}
}

// wantedPhases applies the filters once, because they can be long.
func wantedPhases(r *kmsg.ListGroupsRequest) map[groupspb.Phase]bool {
	passes := func(filter []string, name string) bool {
		return len(filter) == 0 || slices.ContainsFunc(filter, func(s string) bool { return strings.EqualFold(strings.TrimSpace(s), name) })
	}
	isWanted := map[groupspb.Phase]bool{}
	for number := range groupspb.Phase_name {
		phase := groupspb.Phase(number)
		isWanted[phase] = passes(r.TypesFilter, classicType) && passes(r.StatesFilter, kafkagroups.StateOf(phase))
	}
	return isWanted
}

func (c *call) deleteGroups(r *kmsg.DeleteGroupsRequest, out *kmsg.DeleteGroupsResponse) {
	ctx, cancel := context.WithTimeout(c.ctx, groupsTimeout)
	defer cancel()
	var err error
	for _, name := range r.Groups {
		if !isPassing(err) { // otherwise the client has to ask again anyway
			err = c.deleteGroup(ctx, name)
		}
		out.Groups = append(out.Groups, kmsg.DeleteGroupsResponseGroup{Group: name, ErrorCode: groupCode(err)})
	}
}

func (c *call) deleteGroup(ctx context.Context, name string) error {
	if err := c.checkGroup(name); err != nil {
		return err
	}
	err := c.groups.Delete(ctx, name)
	c.audit(name, groupCode(err), "")
	return err
}
