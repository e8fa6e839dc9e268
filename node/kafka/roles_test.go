//go:build long

package kafka_test

import (
	"cmp"
	"encoding/binary"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/kafka"
)

// allRoles has each sort of role. The neighbour has all of Kafka's rights, but for shorter names, and the stranger has no token.
var allRoles = map[string]access.Role{
	"admin":     access.Admin,
	"watcher":   access.ReadOnly,
	"inspector": "read-only+states",
	"producer":  "kafka:produce=orders",
	"consumer":  "kafka:consume=orders;groups=billing,billing-",
	"manager":   "kafka:manage=orders,orders-",
	"neighbour": "kafka:produce=order;consume=order;groups=bill;manage=order",
	"caller":    "caller+states:orders,billing",
	"follower":  "read-only:orders,billing",
	"keys":      "keys:orders,billing",
	"keyreader": "read-only+keys:orders,billing",
	"stranger":  "",
}

const (
	overseers    = "admin watcher inspector"
	topicViewers = overseers + " producer consumer manager"
	groupViewers = overseers + " consumer"
	groupUsers   = "admin consumer"
	managers     = "admin manager"
	withAToken   = topicViewers + " neighbour caller follower keys keyreader"
	everybody    = withAToken + " stranger"
)

// A roleRow says who may send a request. Those get the code granted, and all others get refused.
type roleRow struct {
	what, allowed    string
	granted, refused *kerr.Error
	ask              func(wire) int16
}

func codeFor(request kmsg.Request) func(wire) int16 {
	return func(w wire) int16 { return firstErrorCode(reflect.ValueOf(w.ask(request)).Elem()) }
}

func firstErrorCode(v reflect.Value) (code int16) {
	switch v.Kind() {
	case reflect.Struct:
		if field := v.FieldByName("ErrorCode"); field.IsValid() {
			code = int16(field.Int())
		}
		for i := range v.NumField() {
			code = cmp.Or(code, firstErrorCode(v.Field(i)))
		}
	case reflect.Slice:
		for i := range v.Len() {
			code = cmp.Or(code, firstErrorCode(v.Index(i)))
		}
	}
	return code
}

// hidden stands for an answer that leaves something out.
var hidden = kerr.ResourceNotFound

func hiddenUnless(isShown bool) int16 {
	if isShown {
		return 0
	}
	return hidden.Code
}

func clusterRoleRows() []roleRow {
	refused := kerr.ClusterAuthorizationFailed
	const broker = kmsg.ConfigResourceTypeBroker
	return []roleRow{
		{"versions", everybody, nil, nil, codeFor(&kmsg.ApiVersionsRequest{})},
		{"mechanisms", everybody, nil, nil, codeFor(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})},
		{"a wrong token", everybody, kerr.SaslAuthenticationFailed, nil, codeFor(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00\x00wrong")})},
		{"a producer's id", withAToken, nil, refused, codeFor(&kmsg.InitProducerIDRequest{})},
		{"the cluster", withAToken, nil, refused, codeFor(&kmsg.DescribeClusterRequest{})},
		{"folders", overseers, nil, refused, codeFor(&kmsg.DescribeLogDirsRequest{Version: 3})},
		{"quotas", overseers, nil, refused, codeFor(&kmsg.DescribeClientQuotasRequest{})},
		{"credentials of SCRAM", overseers, nil, refused, codeFor(&kmsg.DescribeUserSCRAMCredentialsRequest{})},
		{"set a quota", "admin", kerr.InvalidRequest, refused, func(w wire) int16 { return w.setQuota("ip", "x", "x", 1) }},
		{"moves", withAToken, nil, refused, codeFor(&kmsg.ListPartitionReassignmentsRequest{})},
		{"move a replica", withAToken, kerr.InvalidReplicaAssignment, refused, codeFor(reassignmentOf("orders", 1))},
		{"get a list of topics", withAToken, nil, hidden, func(w wire) int16 {
			_, err := exchange(w, "test", &kmsg.MetadataRequest{Version: 8})
			return hiddenUnless(err == nil)
		}},
		{"a broker's settings", withAToken, nil, refused, codeFor(&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: broker, ResourceName: "1"}}})},
		{"change a broker", "admin", kerr.InvalidRequest, refused, codeFor(&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: broker, ResourceName: "orders"}}})},
	}
}

func topicRoleRows(c *cluster, admin wire) []roleRow {
	refused := kerr.TopicAuthorizationFailed
	create := func(configs ...string) func(wire) int16 {
		return func(w wire) int16 {
			code := w.createTopic("orders-new", 1, configs...)
			if existed := admin.deleteTopic("orders-new") == 0; existed != (code == 0) {
				c.t.Errorf("after the code %d, the topic exists: %t", code, existed)
			}
			return code
		}
	}
	unprotect := alterRequest("orders", "log.protected=false")
	unprotect.Resources[0].Configs[0].Op = kmsg.IncrementalAlterConfigOpDelete
	return []roleRow{
		{"describe a topic", topicViewers, nil, refused, func(w wire) int16 { return w.metadata("orders", false).ErrorCode }},
		{"list topics", topicViewers, nil, hidden, func(w wire) int16 {
			answer, err := exchange(w, "test", &kmsg.MetadataRequest{Version: 8})
			return hiddenUnless(err == nil && len(answer.(*kmsg.MetadataResponse).Topics) > 0)
		}},
		{"operations", managers, nil, hidden, func(w wire) int16 {
			r := &kmsg.MetadataRequest{Version: 8, IncludeTopicAuthorizedOperations: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}
			return hiddenUnless(w.ask(r).(*kmsg.MetadataResponse).Topics[0].AuthorizedOperations&(1<<kmsg.ACLOperationDelete) != 0)
		}},
		{"produce", "admin producer", nil, refused, codeFor(kafka.Produce("orders", 0, kafka.Batch(nil, "a")))},
		{"fetch", "admin consumer", nil, refused, codeFor(fetchRequest("orders", 0))},
		{"the log's end", topicViewers, nil, refused, func(w wire) int16 { return w.listOffset("orders", -1).ErrorCode }},
		{"settings", topicViewers, nil, refused, codeFor(&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders"}}})},
		{"create", managers, nil, refused, create("cleanup.policy=compact")},
		{"create with our key", "admin", nil, refused, create("log.backup=false")},
		{"alter", managers, nil, refused, codeFor(alterRequest("orders", "retention.bytes=1000000"))},
		{"set our key", "admin", nil, refused, codeFor(alterRequest("orders", "log.protected=true"))},
		{"replace", managers, nil, refused, func(w wire) int16 { return w.replace("orders") }},
		{"delete a protected topic", managers, kerr.TopicDeletionDisabled, refused, func(w wire) int16 { return w.deleteTopic("orders") }},
		{"replace our key", "admin", nil, refused, func(w wire) int16 { return w.replace("orders", "log.protected=false") }},
		{"remove our key", "admin", nil, refused, codeFor(unprotect)},
		{"trim", managers, nil, refused, codeFor(&kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "orders", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}}}})},
		{"grow", managers, nil, refused, func(w wire) int16 {
			count := int32(len(c.described("orders").Partitions)) + 1
			return codeFor(&kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "orders", Count: count}}})(w)
		}},
		{"delete", managers, nil, refused, func(w wire) int16 {
			admin.createTopic("orders-old", 1)
			return w.deleteTopic("orders-old")
		}},
		{"delete by id", managers, nil, refused, func(w wire) int16 {
			admin.createTopic("orders-old", 1)
			answer := w.deleteByID(c.idOf("orders-old"))
			if answer.ErrorCode == kerr.UnknownTopicID.Code && answer.Topic == nil { // for those who may not learn the name
				return refused.Code
			}
			return answer.ErrorCode
		}},
	}
}

func groupRoleRows(admin wire) []roleRow {
	refused, unknown := kerr.GroupAuthorizationFailed, kerr.UnknownMemberID
	join := &kmsg.JoinGroupRequest{Version: 4, Group: "billing-new", SessionTimeoutMillis: 10_000, ProtocolType: "any", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "any"}}}
	return []roleRow{
		{"find a group", groupViewers, nil, refused, codeFor(&kmsg.FindCoordinatorRequest{CoordinatorKey: "billing"})},
		{"list groups", groupViewers, nil, hidden, func(w wire) int16 {
			return hiddenUnless(len(w.ask(&kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse).Groups) > 0)
		}},
		{"describe a group", groupViewers, nil, refused, codeFor(&kmsg.DescribeGroupsRequest{Groups: []string{"billing"}})},
		{"fetch offsets", groupViewers, nil, refused, codeFor(offsetRequest(5, "billing", "orders"))},
		{"join", groupUsers, kerr.MemberIDRequired, refused, codeFor(join)},
		{"a consumer's heartbeat", groupUsers, unknown, refused, codeFor(&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "billing", MemberID: "m", MemberEpoch: 1})},
		{"describe consumers", groupViewers, kerr.GroupIDNotFound, refused, codeFor(&kmsg.ConsumerGroupDescribeRequest{Groups: []string{"billing"}})},
		{"sync", groupUsers, unknown, refused, codeFor(&kmsg.SyncGroupRequest{Group: "billing", MemberID: "m"})},
		{"heartbeat", groupUsers, unknown, refused, codeFor(&kmsg.HeartbeatRequest{Group: "billing", MemberID: "m"})},
		{"leave", groupUsers, unknown, refused, codeFor(&kmsg.LeaveGroupRequest{Group: "billing", MemberID: "m"})},
		{"commit", groupUsers, nil, refused, codeFor(commitRequest("billing", "orders", 1, ""))},
		{"delete offsets", groupUsers, nil, refused, func(w wire) int16 { return w.deleteOffset("billing", "orders") }},
		{"delete a group", groupUsers, nil, refused, func(w wire) int16 {
			admin.commit("billing", "orders", 1, "")
			return w.deleteGroup("billing")
		}},
	}
}

func shareRoleRows(c *cluster, admin wire) []roleRow {
	const group = "billing-share"
	refused := kerr.GroupAuthorizationFailed
	session := shareSession{group: group, member: "m", topicID: c.idOf("orders")}
	beat := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: group, MemberID: "m", MemberEpoch: 1}
	forget := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: "orders"}}}
	move := codeFor(shareMoveOf(group, "orders", 0, 0))
	c.until("share groups are served", func() bool { return move(admin) == 0 })
	// These need the group and something else, so the code depends on which right is missing.
	withBoth := func(request kmsg.Request) func(wire) int16 {
		return func(w wire) int16 {
			code := codeFor(request)(w)
			return hiddenUnless(code != refused.Code && code != kerr.TopicAuthorizationFailed.Code)
		}
	}
	other := shareSession{group: group, member: "m", topicID: c.idOf("ready")}
	return []roleRow{
		{"a share group's heartbeat", groupUsers, kerr.UnknownMemberID, refused, codeFor(beat)},
		{"describe a share group", groupViewers, nil, refused, codeFor(&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{group}})},
		{"a share fetch", groupUsers, nil, refused, codeFor(session.fetch(0))},
		{"a share fetch from another topic", "admin", nil, hidden, withBoth(other.fetch(0))},
		{"move in another topic", "admin", nil, hidden, withBoth(shareMoveOf(group, "ready", 0, 0))},
		{"acknowledge", groupUsers, kerr.ShareSessionNotFound, refused, codeFor(closing(session.acknowledge()))},
		{"describe share offsets", groupViewers, nil, refused, codeFor(shareOffsetsOf(group, "orders", 0))},
		{"move share offsets", groupUsers, nil, refused, move},
		{"delete share offsets", groupUsers, nil, refused, func(w wire) int16 {
			move(admin)
			return codeFor(forget)(w)
		}},
		{"a group's settings", groupViewers, nil, refused, codeFor(groupSettingsRequest(group))},
		{"change a group", groupUsers, nil, refused, codeFor(groupAlteration(group, "share.delivery.count.limit=3"))},
		{"name a topic for dead letters", "admin", nil, hidden, withBoth(groupAlteration(group, "errors.deadletterqueue.topic.name=ready"))},
	}
}

func transactionRoleRows(admin wire) []roleRow {
	refused, unknown := kerr.TransactionalIDAuthorizationFailed, kerr.InvalidProducerIDMapping
	p := txnProducer{id: "billing-unknown", producer: 7}
	withoutRights := func(ask func(wire) int16) func(wire) int16 { // for a request that needs both the id and the topic
		return func(w wire) int16 {
			if code := ask(w); code != refused.Code && code != kerr.TopicAuthorizationFailed.Code {
				return code
			}
			return hidden.Code
		}
	}
	return []roleRow{
		{"find an id", groupViewers, nil, refused, codeFor(&kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "billing", CoordinatorType: 1})},
		{"take an id", groupUsers, nil, refused, codeFor(initOf("billing", 1000))},
		{"take a consumer's id", "", nil, refused, codeFor(initOf(ledger.ReservedPrefix+"billing", 1000))},
		{"add a partition", "admin", unknown, hidden, withoutRights(codeFor(p.addPartitions("orders", 0)))},
		{"produce in a transaction", "admin", unknown, hidden, withoutRights(codeFor(p.produce("orders", 0, 0, "a")))},
		{"add a group", groupUsers, unknown, refused, codeFor(p.addGroup("billing"))},
		{"send offsets", groupUsers, unknown, refused, codeFor(p.offsets("billing", "orders", 1, 0))},
		{"end a transaction", groupUsers, unknown, refused, codeFor(p.end(true))},
		{"describe a transaction", groupViewers, kerr.TransactionalIDNotFound, refused, codeFor(describeOf(p.id))},
		{"list transactions", groupViewers, nil, hidden, func(w wire) int16 {
			admin.ask(initOf("billing", 1000))
			return hiddenUnless(len(w.ask(&kmsg.ListTransactionsRequest{}).(*kmsg.ListTransactionsResponse).TransactionStates) > 0)
		}},
		{"describe producers", groupViewers, nil, kerr.TopicAuthorizationFailed, codeFor(producersOf("orders", 0))},
		{"abort a transaction", "admin", nil, kerr.ClusterAuthorizationFailed, codeFor(p.marker("orders", false))},
	}
}

// keyRecorder notes the keys of the requests that a row really sends.
type keyRecorder struct {
	net.Conn
	sent map[int16]bool
}

func (r keyRecorder) Write(frame []byte) (int, error) {
	r.sent[int16(binary.BigEndian.Uint16(frame[4:]))] = true
	return r.Conn.Write(frame)
}

func TestAllRolesAgainstAllRequests(t *testing.T) {
	tokenFile := filepath.Join(t.TempDir(), "tokens")
	var lines []string
	for name, role := range allRoles {
		if role != "" { // its name is its token too
			lines = append(lines, string(role)+" "+name+" "+name)
		}
	}
	must(t, os.WriteFile(tokenFile, []byte(strings.Join(lines, "\n")), 0o600))
	c := startNodes(t, 1, func(cfg *node.Config) { cfg.Admin.TokenFile = tokenFile })
	dialAs := func(name string) wire {
		w := c.dial(0)
		if allRoles[name] != "" {
			wantCode(t, name, codeFor(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00\x00" + name)})(w), nil)
		}
		return w
	}
	admin := dialAs("admin")
	wantCode(t, "the topic", admin.createTopic("orders", 1), nil)
	c.until("the groups are served", func() bool { return admin.commit("billing", "orders", 1, "") == 0 })

	c.until("transactions are served", func() bool { return codeFor(initOf("billing", 1000))(admin) == 0 })

	sent := map[int16]bool{}
	rows := slices.Concat(clusterRoleRows(), topicRoleRows(c, admin), groupRoleRows(admin), shareRoleRows(c, admin), transactionRoleRows(admin))
	for _, row := range rows {
		for name := range allRoles {
			want := row.refused
			if slices.Contains(strings.Fields(row.allowed), name) {
				want = row.granted
			}
			w := wire{t, keyRecorder{dialAs(name), sent}}
			wantCode(t, name+": "+row.what, row.ask(w), want)
			w.Close()
		}
	}
	for _, route := range admin.ask(&kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse).ApiKeys {
		if !sent[route.ApiKey] {
			t.Errorf("%s has no row in the table of roles", kmsg.NameForKey(route.ApiKey))
		}
	}
}
