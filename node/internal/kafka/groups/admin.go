package groups

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
)

// DescribeGroups serves versions 0 to 6.
//
// Kafka returns each group's state and members, and on request the operations that the client may use (KIP-430). An unknown
// group has the state Dead. From version 6 on it also gets GROUP_ID_NOT_FOUND (KIP-1043).
//
// We hide the members' assignments during a rebalance, because they no longer say who reads a partition. We also show
// the groups of the consumer protocol, which Kafka denies knowing here, so that older tools and lag exporters see them.
func (h *Handlers) DescribeGroups(c *wire.Call, r *kmsg.DescribeGroupsRequest, out *kmsg.DescribeGroupsResponse) {
	ctx, cancel := context.WithTimeout(c.Ctx, groupsTimeout)
	defer cancel()
	bytes := 0
	var err error
	for _, name := range r.Groups {
		g := kmsg.NewDescribeGroupsResponseGroup()
		g.Group = name
		if !isRetriable(err) { // otherwise the client has to ask again anyway
			err = h.describeGroup(ctx, c, &g, &bytes)
		}
		g.ErrorCode = groupCode(err)
		if err == nil && r.IncludeAuthorizedOperations {
			g.AuthorizedOperations = c.GroupOperations(name)
		}
		out.Groups = append(out.Groups, g)
	}
}

// describeGroup fills in a group, and adds its size to bytes.
func (h *Handlers) describeGroup(ctx context.Context, c *wire.Call, g *kmsg.DescribeGroupsResponseGroup, bytes *int) error {
	if err := checkDescribeGroup(c, g.Group); err != nil {
		return err
	}
	a, err := h.Client.Describe(ctx, g.Group)
	if a.GetShareGroup() != nil { // tools then send ShareGroupDescribe
		err = kafkagroups.NoSuchGroup
	}
	if errors.Is(err, kafkagroups.NoSuchGroup) {
		g.State = "Dead"
		if c.Version < 6 {
			return nil
		}
		g.ErrorMessage = new("Group " + g.Group + " not found.") // Kafka's own words, which its commands print
	}
	if err != nil {
		return err
	}
	for _, m := range a.Members {
		*bytes += wire.ElementCost + len(m.Id) + len(m.Instance) + len(m.Metadata) + len(m.Assignment)
	}
	if err := c.GrowAnswer(*bytes); err != nil {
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

// ListGroups serves versions 0 to 5. Version 4 filters by state (KIP-518), and version 5 by type (KIP-848).
//
// In Kafka each broker lists the groups that it coordinates, and clients ask all brokers and join the answers.
//
// Here every node can see all groups. It lists only those that FindCoordinator sends to it, or clients would count each
// group once for every broker.
func (h *Handlers) ListGroups(c *wire.Call, r *kmsg.ListGroupsRequest, out *kmsg.ListGroupsResponse) {
	const scanBytes = 4 << 20 // what a scan holds at a time
	if c.Principal.Role == "" {
		out.ErrorCode = groupCode(c.Forbid(kerr.ClusterAuthorizationFailed, ""))
		return
	}
	ctx, cancel := context.WithTimeout(c.Ctx, groupsTimeout)
	defer cancel()
	view := h.Brokers.ForListener(c.ListenerIndex())
	isWantedType, isWantedState := filterOf(r.TypesFilter), filterOf(r.StatesFilter)
	err := c.Reserve(scanBytes + fairshare.Most(kafkagroups.MaxGroups)*wire.ElementCost)
	if err == nil {
		err = h.Client.List(ctx, func(name string, g *groupspb.Group) {
			groupType, state := kafkagroups.TypeOfGroup(g), kafkagroups.StateOfGroup(g)
			if isWantedType(groupType) && isWantedState(state) && view.ForKey(name).NodeID == view.Self.NodeID && c.MayDescribeGroup(name) {
				out.Groups = append(out.Groups, kmsg.ListGroupsResponseGroup{
					Group: name, ProtocolType: g.ProtocolType, GroupState: state, GroupType: groupType,
				})
			}
		})
	}
	if err != nil {
		out.Groups, out.ErrorCode = nil, kerr.CoordinatorLoadInProgress.Code
	}
}

// filterOf reads a filter once, because it can be long. An empty filter passes all names.
func filterOf(names []string) (passes func(name string) bool) {
	isWanted := map[string]bool{}
	for _, name := range names {
		isWanted[strings.ToLower(strings.TrimSpace(name))] = true
	}
	return func(name string) bool { return len(names) == 0 || isWanted[strings.ToLower(name)] }
}

// DeleteGroups serves versions 0 to 2 (KIP-229).
//
// Kafka deletes a group with its offsets, unless it has members.
//
// We do the same, and write each attempt to the audit stream.
func (h *Handlers) DeleteGroups(c *wire.Call, r *kmsg.DeleteGroupsRequest, out *kmsg.DeleteGroupsResponse) {
	ctx, cancel := context.WithTimeout(c.Ctx, groupsTimeout)
	defer cancel()
	var err error
	for _, name := range r.Groups {
		if !isRetriable(err) { // otherwise the client has to ask again anyway
			err = h.deleteGroup(ctx, c, name)
		}
		out.Groups = append(out.Groups, kmsg.DeleteGroupsResponseGroup{Group: name, ErrorCode: groupCode(err)})
	}
}

func (h *Handlers) deleteGroup(ctx context.Context, c *wire.Call, name string) error {
	if err := checkGroup(c, name); err != nil {
		return err
	}
	err := h.Client.Delete(ctx, name)
	c.Audit(name, groupCode(err), "")
	return err
}
