package wire

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/destructive"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
)

// MayDescribeTopic reports whether the client may know that a topic exists, and see its partitions and settings.
func (c *Call) MayDescribeTopic(topic string) bool {
	return c.Principal.Role.MayDescribeTopic(topic)
}

// CheckProduce refuses a client that may not write to a topic, and audits that.
func (c *Call) CheckProduce(topic string) error {
	if !c.Principal.Role.MayProduce(topic) {
		return c.Forbid(kerr.TopicAuthorizationFailed, topic)
	}
	return nil
}

// CheckConsume refuses a client that may not read a topic, and audits that.
func (c *Call) CheckConsume(topic string) error {
	if !c.Principal.Role.MayConsume(topic) {
		return c.Forbid(kerr.TopicAuthorizationFailed, topic)
	}
	return nil
}

// MayDescribeGroup reports whether the client may find a group, and see its members and offsets.
func (c *Call) MayDescribeGroup(group string) bool {
	return c.Principal.Role.MayUseGroup(group) || c.Principal.Role.Allows(access.ReadOnly)
}

// CheckSignedIn refuses a client without a valid token. Any role will do.
func (c *Call) CheckSignedIn() error {
	if c.Principal.Role == "" {
		return c.Forbid(kerr.ClusterAuthorizationFailed, "")
	}
	return nil
}

// IsAdmin is true for every client that a node without tokens serves.
func (c *Call) IsAdmin() bool { return c.Principal.Role.Allows(access.Admin) }

// Forbid records that the client's role doesn't allow the request for a topic or a group, and returns the error with the given code.
func (c *Call) Forbid(code *kerr.Error, name string) error {
	err := errcode.Refuse(code, "the role of %s doesn't allow this", c.Principal.Name)
	if c.Principal.Role == "" {
		err = errcode.Refuse(code, "%v", c.conn.explainStranger())
	}
	c.server.Meters.Refused(meters.Forbidden, zap.String("remote", c.conn.remote), zap.String("principal", c.Principal.Name), zap.String("request", c.route.Key.Name()), zap.Error(err))
	c.server.Tokens.NoteForbidden(c.Principal.Name, c.auditPath(name))
	c.server.Audit.WriteRefusal(c.conn.auditRecord(c.Principal, c.auditPath(name), code.Code))
	return err
}

// maxLoggedDetail limits what a client can write into the log with the settings of one topic.
const maxLoggedDetail = 1 << 10

// destructiveRequests can delete records or offsets. A change of settings can shorten a retention.
var destructiveRequests = []kmsg.Key{
	kmsg.DeleteTopics, kmsg.DeleteRecords, kmsg.AlterConfigs, kmsg.IncrementalAlterConfigs,
	kmsg.DeleteGroups, kmsg.OffsetDelete, kmsg.WriteTxnMarkers, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets,
}

// Audit records a change to a topic or a group, with the code that the client gets. detail may be empty.
// A destructive change also goes into the node's log.
func (c *Call) Audit(name string, code int16, detail string) {
	record := c.conn.auditRecord(c.Principal, c.auditPath(name), code)
	record.Detail = detail
	c.server.Audit.Write(record)
	if slices.Contains(destructiveRequests, c.route.Key) {
		destructive.Line{
			Operation: c.route.Key.Name(),
			Target:    fmt.Sprintf("%.*s", maxNameBytes, name),
			Detail:    fmt.Sprintf("%.*s", maxLoggedDetail, detail),
			By:        destructive.Client(c.Principal.Name, c.conn.localUser.Name),
			Client:    c.conn.remote,
			Result:    record.Result,
		}.Write(c.server.Log)
	}
}

func (c *Call) auditPath(name string) string {
	return fmt.Sprintf("%s/%.*s", c.route.Key.Name(), maxNameBytes, name)
}

func (c *Conn) auditRecord(who access.Principal, path string, code int16) access.Record {
	record := access.Record{Time: time.Now(), Remote: c.remote, Method: "KAFKA", Path: path, Result: "ok"}
	if c.server.Tokens.AreRequired() {
		record.Principal, record.Role = who.Name, who.Role
	}
	if code != 0 {
		record.Result = strings.ToLower(kerr.TypedErrorForCode(code).Message)
	}
	return record
}
