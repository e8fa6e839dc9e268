package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
)

const (
	userEntity                 = "user"
	producerRate, consumerRate = "producer_byte_rate", "consumer_byte_rate"
	// quotaEntryBytes is about the memory of one user in an answer.
	quotaEntryBytes = 512
)

var errQuotaEntity = errcode.Refuse(kerr.InvalidRequest, "only a named user can have a quota: client ids, addresses and defaults can't")

// DescribeClientQuotas serves versions 0 and 1 (KIP-546).
//
// Kafka lists the quotas of the entities that match all components of a filter.
//
// We do the same, but only named users have quotas.
func (h *Handlers) DescribeClientQuotas(c *wire.Call, r *kmsg.DescribeClientQuotasRequest, out *kmsg.DescribeClientQuotasResponse) {
	all := h.Tokens.AllRates()
	err := c.Reserve(len(all) * quotaEntryBytes)
	if !c.Principal.Role.Allows(access.ReadOnly) {
		err = c.Forbid(kerr.ClusterAuthorizationFailed, "")
	}
	if err != nil {
		out.ErrorCode = errcode.Of(err, kerr.RequestTimedOut)
		out.ErrorMessage = errcode.Message(err)
		return
	}
	out.Entries = []kmsg.DescribeClientQuotasResponseEntry{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !matchesUser(r, name) {
			continue
		}
		entry := kmsg.DescribeClientQuotasResponseEntry{
			Entity: []kmsg.DescribeClientQuotasResponseEntryEntity{{Type: userEntity, Name: new(name)}},
		}
		for _, v := range []kmsg.DescribeClientQuotasResponseEntryValue{
			{Key: consumerRate, Value: float64(all[name].Consume)},
			{Key: producerRate, Value: float64(all[name].Produce)},
		} {
			if v.Value != 0 {
				entry.Values = append(entry.Values, v)
			}
		}
		out.Entries = append(out.Entries, entry)
	}
}

func matchesUser(r *kmsg.DescribeClientQuotasRequest, name string) bool {
	for _, c := range r.Components {
		isNamed := c.MatchType == kmsg.QuotasMatchTypeExact && c.Match != nil && *c.Match == name
		if c.EntityType != userEntity || !isNamed && c.MatchType != kmsg.QuotasMatchTypeAny {
			return false
		}
	}
	return len(r.Components) > 0 || !r.Strict
}

// DescribeUserSCRAMCredentials serves version 0 (KIP-554).
//
// Kafka lists the users that have a SCRAM credential. Nobody has one here. The request is still offered, because
// kafka-configs sends it whenever it describes a user's quotas.
func (h *Handlers) DescribeUserSCRAMCredentials(c *wire.Call, r *kmsg.DescribeUserSCRAMCredentialsRequest,
	out *kmsg.DescribeUserSCRAMCredentialsResponse) {
	if !c.Principal.Role.Allows(access.ReadOnly) {
		out.ErrorCode = errcode.Of(c.Forbid(kerr.ClusterAuthorizationFailed, ""), nil)
		return
	}
	for _, user := range r.Users {
		out.Results = append(out.Results, kmsg.DescribeUserSCRAMCredentialsResponseResult{
			User:         user.Name,
			ErrorCode:    kerr.ResourceNotFound.Code,
			ErrorMessage: new("no user has a SCRAM credential here"),
		})
	}
}

// AlterClientQuotas serves versions 0 and 1 (KIP-546).
//
// Kafka sets or removes quotas of users, client ids and addresses, each of which holds for every broker on its own.
//
// We have only the two byte rates of a user that exists, and they hold for the whole cluster.
func (h *Handlers) AlterClientQuotas(c *wire.Call, r *kmsg.AlterClientQuotasRequest, out *kmsg.AlterClientQuotasResponse) {
	ctx, cancel := context.WithTimeout(c.Ctx, alterTimeout)
	defer cancel()
	for _, entry := range r.Entries {
		answer := kmsg.AlterClientQuotasResponseEntry{}
		for _, e := range entry.Entity {
			answer.Entity = append(answer.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: e.Type, Name: e.Name})
		}
		err := h.alterQuota(ctx, c, entry, r.ValidateOnly)
		answer.ErrorCode = errcode.Of(err, kerr.RequestTimedOut)
		answer.ErrorMessage = errcode.Message(err)
		out.Entries = append(out.Entries, answer)
	}
}

func (h *Handlers) alterQuota(ctx context.Context, c *wire.Call, entry kmsg.AlterClientQuotasRequestEntry, onlyCheck bool) error {
	if !c.IsAdmin() {
		return c.Forbid(kerr.ClusterAuthorizationFailed, "")
	}
	if len(entry.Entity) != 1 || entry.Entity[0].Type != userEntity || entry.Entity[0].Name == nil {
		return errQuotaEntity
	}
	var produce, consume *uint64
	for _, op := range entry.Ops {
		rate := uint64(0)
		if !op.Remove {
			if op.Value < 1 || op.Value > math.MaxInt64 || op.Value != math.Trunc(op.Value) {
				return errcode.Refuse(kerr.InvalidRequest, "the quota is %v, want a whole number of at least 1", op.Value)
			}
			rate = uint64(op.Value)
		}
		switch op.Key {
		case producerRate:
			produce = &rate
		case consumerRate:
			consume = &rate
		default:
			return errcode.Refuse(kerr.InvalidRequest, "the quota %.70q is neither %s nor %s", op.Key, producerRate, consumerRate)
		}
	}
	name := *entry.Entity[0].Name
	err := h.SetRates(ctx, name, produce, consume, onlyCheck)
	for _, final := range []client.Code{client.CodeInvalid, client.CodeNotFound, client.CodeRefused, client.CodeUnsupported} {
		if errors.Is(err, final) {
			err = errcode.Refuse(kerr.InvalidRequest, "%v", err)
		}
	}
	if !onlyCheck {
		c.Audit(name, errcode.Of(err, kerr.RequestTimedOut), fmt.Sprint(h.Tokens.AllRates()[name]))
	}
	return err
}
