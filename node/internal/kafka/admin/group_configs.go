package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

// In Kafka, any name can have the settings of all types of groups, whether or not a group has it. Here only share groups
// have settings, and they go with their group. So the first setting creates the share group, which counts towards the
// limit of groups.

// asGroupError gives a group's refusal its code.
func asGroupError(err error) error {
	code, isRefusal := errors.AsType[kafkagroups.Code](err)
	switch {
	case errors.Is(err, kafkagroups.ErrOtherType):
		return errcode.Refuse(kerr.InvalidConfig, "only share groups have settings, and this name belongs to another type of group")
	case code == kafkagroups.InvalidGroup:
		return errcode.Refuse(kerr.InvalidRequest, "the name of a group has 1 to %d bytes", kafkagroups.MaxName)
	case code == kafkagroups.Unsupported:
		return errcode.Refuse(kerr.InvalidRequest, "groups have settings once all nodes are upgraded")
	case isRefusal:
		return kerr.ErrorForCode(int16(code))
	case err != nil:
		return errcode.Refuse(kerr.RequestTimedOut, "the group can't be reached now")
	}
	return nil
}

func (d *configsRequest) groupConfigs(group string, names []string) ([]config, error) {
	switch {
	case !d.MayDescribeGroup(group):
		return nil, d.Forbid(kerr.GroupAuthorizationFailed, group)
	case d.room < 0:
		return nil, errTooManyConfigs
	}
	stored, err := d.Groups.ShareSettings(d.Ctx, group)
	if err != nil {
		return nil, asGroupError(err)
	}
	var configs []config
	for _, s := range kafkagroups.ShareSettings {
		own, isSet := s.In(stored)
		source := kmsg.ConfigSourceDefaultConfig
		if isSet {
			source = kmsg.ConfigSourceGroupConfig
		}
		c := newConfig(s.Name, own.Value, s.Type, source)
		c.Documentation = new("It " + s.Effect)
		configs = append(configs, c)
	}
	configs = d.selectConfigs(configs, names)
	if err := d.room.take(len(configs)*configCost + buffers.Cost(encodedSize(configs))); err != nil {
		return nil, err
	}
	return configs, nil
}

func (h *Handlers) alterGroup(ctx context.Context, c *wire.Call, a alteration, options alterOptions, repetition error) error {
	if !c.Principal.Role.MayUseGroup(a.ResourceName) {
		return c.Forbid(kerr.GroupAuthorizationFailed, a.ResourceName)
	}
	err := cmp.Or(repetition, checkEdits(a.Configs))
	if err == nil {
		err = h.configureGroup(ctx, c, a, options)
	}
	if !options.onlyChecks && !errors.Is(err, kerr.TopicAuthorizationFailed) { // Forbid has audited that
		c.Audit(a.ResourceName, errcode.Of(err, kerr.RequestTimedOut), summaryOf(a.Configs))
	}
	return err
}

func (h *Handlers) configureGroup(ctx context.Context, c *wire.Call, a alteration, options alterOptions) error {
	set, unset, err := parseGroupEdits(c, a.Configs, options.resetsOthers)
	if err != nil {
		return err
	}
	q, err := h.Groups.ReadQueue(ctx, a.ResourceName)
	if err != nil {
		return asGroupError(err)
	}
	kept := slices.DeleteFunc(slices.Clone(q.Settings), func(s delivery.Setting) bool { return slices.Contains(unset, s.Name) })
	if err := kafkagroups.CheckShareSettings(append(slices.Clone(set), kept...)); err != nil {
		return errcode.Refuse(kerr.InvalidConfig, "%v", err)
	}
	if err := checkDeadLetters(c, q, set); err != nil {
		return err
	}
	if options.onlyChecks || len(set) == 0 && len(kept) == len(q.Settings) {
		return nil
	}
	err = h.Groups.For(c.User()).OpenShareGroup(ctx, a.ResourceName, false)
	if err == nil {
		err = h.Groups.Queues().Configure(ctx, a.ResourceName, set, unset)
	}
	return asGroupError(err)
}

func parseGroupEdits(c *wire.Call, edits []edit, resetsOthers bool) (set []delivery.Setting, unset []string, _ error) {
	for _, e := range edits {
		s := kafkagroups.ShareSettingNamed(e.Name)
		switch {
		case e.Op == kmsg.IncrementalAlterConfigOpDelete && s == nil:
		case s == nil:
			return nil, nil, errcode.Refuse(kerr.InvalidConfig, "only share groups have settings, and %.60q is none of theirs", e.Name)
		case e.Op == kmsg.IncrementalAlterConfigOpDelete:
			unset = append(unset, s.Name)
		case e.Op != kmsg.IncrementalAlterConfigOpSet || e.Value == nil:
			return nil, nil, errcode.Refuse(kerr.InvalidConfig, "%s is no list, and needs a value", s.Name)
		default:
			value, err := s.Parse(*e.Value)
			if err != nil {
				return nil, nil, errcode.Refuse(kerr.InvalidConfig, "%v", err)
			}
			set = append(set, delivery.Setting{Name: s.Name, Value: value, User: c.Principal.Name})
		}
	}
	for _, s := range kafkagroups.ShareSettings {
		if _, isSet := s.In(set); resetsOthers && !isSet {
			unset = append(unset, s.Name)
		}
	}
	return set, unset, nil
}

// checkDeadLetters keeps a client from having the cluster copy records that it couldn't copy itself. Each copy checks
// that again, also for the topics to which the group subscribes later.
func checkDeadLetters(c *wire.Call, q *delivery.Queue, set []delivery.Setting) error {
	target, _ := kafkagroups.DeadLettersSetting.In(set)
	if target.Value == "" {
		return nil
	}
	for i := range q.Partitions {
		if err := c.CheckConsume(q.Partitions[i].Key.Topic); err != nil {
			return errcode.Refuse(kerr.TopicAuthorizationFailed, "%v: it must consume all topics of the group", err)
		}
	}
	return c.CheckProduce(target.Value)
}
