package kafka

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups/groupspb"
)

// classicType is Kafka's name for the only type of groups that we have.
const classicType = "classic"

func (h *groupsHandlers) describeGroups(c *call, r *kmsg.DescribeGroupsRequest, out *kmsg.DescribeGroupsResponse) {
	ctx, cancel := context.WithTimeout(c.ctx, groupsTimeout)
	defer cancel()
	bytes := 0
	var err error
	for _, name := range r.Groups {
		g := kmsg.NewDescribeGroupsResponseGroup()
		g.Group = name
		if !isPassing(err) { // otherwise the client has to ask again anyway
			err = h.describeGroup(ctx, c, &g, &bytes)
		}
		g.ErrorCode = groupCode(err)
		if err == nil && r.IncludeAuthorizedOperations {
			g.AuthorizedOperations = c.groupOperations(name)
		}
		out.Groups = append(out.Groups, g)
	}
}

// describeGroup fills in a group, and adds its size to bytes.
func (h *groupsHandlers) describeGroup(ctx context.Context, c *call, g *kmsg.DescribeGroupsResponseGroup, bytes *int) error {
	if err := checkDescribeGroup(c, g.Group); err != nil {
		return err
	}
	a, err := h.groups.Describe(ctx, g.Group)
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
func (h *groupsHandlers) listGroups(c *call, r *kmsg.ListGroupsRequest, out *kmsg.ListGroupsResponse) {
	const scanBytes = 4 << 20 // what a scan holds at a time
	if c.principal.Role == "" {
		out.ErrorCode = groupCode(c.forbid(kerr.ClusterAuthorizationFailed, ""))
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, groupsTimeout)
	defer cancel()
	view := h.brokers.forListener(c.listenerIndex())
	isWanted := wantedPhases(r)
	err := c.reserve(scanBytes + kafkagroups.MaxGroups*elementCost)
	if err == nil {
		err = h.groups.List(ctx, func(name string, g *groupspb.Group) {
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

func (h *groupsHandlers) deleteGroups(c *call, r *kmsg.DeleteGroupsRequest, out *kmsg.DeleteGroupsResponse) {
	ctx, cancel := context.WithTimeout(c.ctx, groupsTimeout)
	defer cancel()
	var err error
	for _, name := range r.Groups {
		if !isPassing(err) { // otherwise the client has to ask again anyway
			err = h.deleteGroup(ctx, c, name)
		}
		out.Groups = append(out.Groups, kmsg.DeleteGroupsResponseGroup{Group: name, ErrorCode: groupCode(err)})
	}
}

func (h *groupsHandlers) deleteGroup(ctx context.Context, c *call, name string) error {
	if err := checkGroup(c, name); err != nil {
		return err
	}
	err := h.groups.Delete(ctx, name)
	c.audit(name, groupCode(err), "")
	return err
}
