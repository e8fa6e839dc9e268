package kafka

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/access"
)

// mayDescribe reports whether the client may know that a topic exists, and see its partitions and settings.
func (c *call) mayDescribe(topic string) bool {
	role := c.principal.Role
	return role.MayProduce(topic) || role.MayConsume(topic) || role.MayManage(topic) || role.Allows(access.ReadOnly)
}

func (c *call) checkProduce(topic string) error {
	if !c.principal.Role.MayProduce(topic) {
		return c.forbid(kerr.TopicAuthorizationFailed, topic)
	}
	return nil
}

func (c *call) checkConsume(topic string) error {
	if !c.principal.Role.MayConsume(topic) {
		return c.forbid(kerr.TopicAuthorizationFailed, topic)
	}
	return nil
}

// mayDescribeGroup reports whether the client may find a group, and see its members and offsets.
func (c *call) mayDescribeGroup(group string) bool {
	return c.principal.Role.MayUseGroup(group) || c.principal.Role.Allows(access.ReadOnly)
}

// checkSignedIn refuses a client without a valid token. Any role will do.
func (c *call) checkSignedIn() error {
	if c.principal.Role == "" {
		return c.forbid(kerr.ClusterAuthorizationFailed, "")
	}
	return nil
}

func (c *call) isAdmin() bool { return c.principal.Role.Allows(access.Admin) }

// forbid records that the client's role doesn't allow the request for a topic or a group, and returns the error with the given code.
func (c *call) forbid(code *kerr.Error, name string) error {
	err := refuse(code, "the role of %s doesn't allow this", c.principal.Name)
	if c.principal.Role == "" {
		err = refuse(code, "the client has no valid token: use SASL PLAIN, with a token as the password")
	}
	c.server.meters.refused(forbidden, zap.String("remote", c.conn.remote), zap.String("principal", c.principal.Name), zap.String("request", c.route.key.Name()), zap.Error(err))
	c.server.Audit.WriteRefusal(c.conn.auditRecord(c.principal, c.auditPath(name), code.Code))
	return err
}

// audit records a change to a topic or a group, with the code that the client gets. detail may be empty.
func (c *call) audit(name string, code int16, detail string) {
	record := c.conn.auditRecord(c.principal, c.auditPath(name), code)
	record.Detail = detail
	c.server.Audit.Write(record)
}

func (c *call) auditPath(name string) string {
	return fmt.Sprintf("%s/%.*s", c.route.key.Name(), maxNameBytes, name)
}

func (c *conn) auditRecord(who access.Principal, path string, code int16) access.Record {
	record := access.Record{Time: time.Now(), Remote: c.remote, Method: "KAFKA", Path: path, Result: "ok"}
	if c.server.Tokens != nil {
		record.Principal, record.Role = who.Name, who.Role
	}
	if code != 0 {
		record.Result = strings.ToLower(kerr.TypedErrorForCode(code).Message)
	}
	return record
}
