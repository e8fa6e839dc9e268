package admin

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

type (
	alteration = kmsg.IncrementalAlterConfigsRequestResource
	altered    = kmsg.IncrementalAlterConfigsResponseResource
)

// alterOptions apply to all topics of a request.
type alterOptions struct {
	// resetsOthers gives those of Kafka's settings their defaults that the request doesn't name. It keeps all other keys.
	resetsOthers bool
	onlyChecks   bool
}

// AlterConfigs serves versions 0 to 2 (KIP-133).
//
// Kafka replaces all settings of a topic or a broker, so those that the request doesn't name return to their defaults.
//
// We reset only Kafka's settings, and keep the topic's other keys. The differences of IncrementalAlterConfigs apply too.
func (h *Handlers) AlterConfigs(c *wire.Call, r *kmsg.AlterConfigsRequest, out *kmsg.AlterConfigsResponse) {
	all := make([]alteration, len(r.Resources))
	for i, resource := range r.Resources {
		all[i] = alteration{ResourceType: resource.ResourceType, ResourceName: resource.ResourceName}
		for _, given := range resource.Configs {
			all[i].Configs = append(all[i].Configs, edit{Name: given.Name, Value: given.Value})
		}
	}
	for _, answer := range h.alterAll(c, all, alterOptions{resetsOthers: true, onlyChecks: r.ValidateOnly}) {
		out.Resources = append(out.Resources, kmsg.AlterConfigsResponseResource(answer))
	}
}

// IncrementalAlterConfigs serves versions 0 and 1 (KIP-339).
//
// Kafka sets or deletes single settings of a topic or a broker, or edits those that are lists.
//
// We change only topics and share groups, because a broker's settings come from its node's configuration. We refuse values whose promise we
// couldn't keep, such as min.insync.replicas above the replication factor, or compaction for a topic that was created without it.
func (h *Handlers) IncrementalAlterConfigs(c *wire.Call, r *kmsg.IncrementalAlterConfigsRequest, out *kmsg.IncrementalAlterConfigsResponse) {
	out.Resources = h.alterAll(c, r.Resources, alterOptions{onlyChecks: r.ValidateOnly})
}

// alterAll changes several topics at once, because each change waits for the majority, and tools name all their topics in one request.
func (h *Handlers) alterAll(c *wire.Call, all []alteration, options alterOptions) []altered {
	ctx, cancel := context.WithTimeout(c.Ctx, alterTimeout)
	defer cancel()
	_, checkOnce := withoutRepeats(all, func(a alteration) string { return a.ResourceType.String() + "/" + a.ResourceName })
	answers := make([]altered, len(all))
	var jobs []func()
	for i, a := range all {
		jobs = append(jobs, func() {
			err := h.alter(ctx, c, a, options, checkOnce(a))
			answers[i] = altered{ResourceType: a.ResourceType, ResourceName: a.ResourceName, ErrorCode: errcode.Of(err, kerr.RequestTimedOut), ErrorMessage: errcode.Message(err)}
		})
	}
	c.RunAll(jobs)
	return answers
}

// alter refuses a topic with repetition, unless that is nil.
func (h *Handlers) alter(ctx context.Context, c *wire.Call, a alteration, options alterOptions, repetition error) error {
	switch {
	case a.ResourceType == kmsg.ConfigResourceTypeTopic:
		return changeTopic(c, a.ResourceName, summaryOf(a.Configs), options.onlyChecks, func() error {
			if err := cmp.Or(repetition, checkEdits(a.Configs)); err != nil {
				return err
			}
			return h.alterTopic(ctx, c, a, options)
		})
	case a.ResourceType == kmsg.ConfigResourceTypeGroupConfig:
		return h.alterGroup(ctx, c, a, options, repetition)
	case !c.IsAdmin():
		return c.Forbid(kerr.ClusterAuthorizationFailed, "")
	case a.ResourceType == kmsg.ConfigResourceTypeBroker:
		return errcode.Refuse(kerr.InvalidRequest, "a broker's settings come from its node's configuration")
	}
	return errNoSettings
}

func (h *Handlers) alterTopic(ctx context.Context, c *wire.Call, a alteration, options alterOptions) error {
	for _, e := range a.Configs {
		if err := checkMaySet(c, a.ResourceName, e.Name); err != nil {
			return err
		}
	}
	d, partitions, err := h.Topics.Outline(ctx, a.ResourceName)
	if err != nil {
		return err
	}
	change := cluster.SettingsOf(d).Change()
	if options.resetsOthers {
		for _, s := range kafkasettings.All {
			change.Reset(s)
		}
	}
	if err := applyEdits(change, a.Configs); err != nil {
		return err
	}
	in := h.inheritance()
	if in.cleansAll && change.GainsCompaction() { // the client would count on a cleaning that never comes
		return errcode.Refuse(kerr.InvalidConfig, "%v", kafkasettings.ErrCompactionIsFixed)
	}
	in.complete(change, a.Configs)
	update := updateOf(change)
	switch {
	case update == topic.Update{}:
		return nil
	case options.onlyChecks:
		return h.checkTieringChange(d, partitions, change.Topic)
	}
	return asConfigError(h.Node.Topics().Update(ctx, d.Name, update))
}

// summaryOf describes edits for the audit stream.
func summaryOf(edits []edit) string {
	var parts []string
	for _, e := range edits[:min(len(edits), len(kafkasettings.All))] {
		part := fmt.Sprintf("%s %.60s", strings.ToLower(e.Op.String()), e.Name)
		if e.Value != nil {
			part += fmt.Sprintf("=%.40s", *e.Value)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}

// checkMaySet keeps our own settings for admins, because they decide about backups and the protection from deletion.
func checkMaySet(c *wire.Call, topic, setting string) error {
	if c.IsAdmin() || !strings.HasPrefix(setting, ourPrefix) {
		return nil
	}
	err := c.Forbid(kerr.TopicAuthorizationFailed, topic)
	return errcode.Refuse(kerr.TopicAuthorizationFailed, "%v: only an admin changes %.60s", err, setting)
}
