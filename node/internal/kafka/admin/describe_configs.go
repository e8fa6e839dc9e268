package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/cluster"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/wire"
)

const (
	// maxConfigsBytes limits the memory for the settings in one answer, which can be a thousand times as large as its request.
	maxConfigsBytes = budget.Answers / 2
	// configsCost is the most that the settings of one topic take of that, and configCost is one setting before it is encoded.
	configsCost, configCost = 40 << 10, 256
)

var (
	errNoSettings     = errcode.Refuse(kerr.InvalidRequest, "only topics, brokers and share groups have settings")
	errTooManyConfigs = errcode.Refuse(kerr.PolicyViolation, "the answer is full: ask for fewer topics")
)

type (
	config  = kmsg.DescribeConfigsResponseResourceConfig
	synonym = kmsg.DescribeConfigsResponseResourceConfigConfigSynonym
)

// configsRoom is the memory that an answer has left for settings.
type configsRoom int

func reserveConfigs(c *wire.Call, topics int) (configsRoom, error) {
	bytes := min(topics*configsCost, maxConfigsBytes)
	return configsRoom(bytes), c.Reserve(bytes)
}

// take returns an error from the moment that something hasn't fitted.
func (r *configsRoom) take(bytes int) error {
	if *r >= 0 {
		*r -= configsRoom(bytes)
	}
	if *r < 0 {
		return errTooManyConfigs
	}
	return nil
}

// encodedSize returns the most that some settings take in any version of an answer.
func encodedSize(configs []config) (size int) {
	for _, c := range configs {
		size += 14 + len(c.Name) + len(*c.Value) + len(*cmp.Or(c.Documentation, new("")))
		for _, s := range c.ConfigSynonyms {
			size += 6 + len(s.Name) + len(*s.Value)
		}
	}
	return size
}

// configsRequest is one DescribeConfigs request.
type configsRequest struct {
	*Handlers
	*wire.Call
	request *kmsg.DescribeConfigsRequest
	// snapshot is called only for topics.
	snapshot func() (cluster.Snapshot, error)
	room     configsRoom
	// lists lets topics with the same settings share their memory, because tools ask for all topics at once.
	lists map[string][]config
}

// DescribeConfigs serves versions 0 to 4 (KIP-133).
//
// Kafka returns the settings of topics, brokers and groups, each with the source of its value and its synonyms (KIP-226).
//
// We differ in these points:
//   - A topic shows all of Kafka's settings. Each one's documentation says whether it has an effect here.
//   - Our own settings, whose names begin with "log.", are shown only if the client names them.
//   - A broker shows only what a new topic would get, and all of that is read-only.
//   - A group shows only the settings of share groups.
//   - Once the response is full, the remaining topics get POLICY_VIOLATION.
func (h *Handlers) DescribeConfigs(c *wire.Call, r *kmsg.DescribeConfigsRequest, out *kmsg.DescribeConfigsResponse) {
	room, err := reserveConfigs(c, len(r.Resources))
	if err != nil {
		return
	}
	d := &configsRequest{Handlers: h, Call: c, request: r, room: room, lists: map[string][]config{}}
	d.snapshot = sync.OnceValues(func() (cluster.Snapshot, error) { return h.Topics.Latest(c.Ctx) })
	for _, wanted := range r.Resources {
		configs, err := d.configsOf(wanted)
		out.Resources = append(out.Resources, kmsg.DescribeConfigsResponseResource{
			ResourceType: wanted.ResourceType, ResourceName: wanted.ResourceName, Configs: configs,
			ErrorCode: errcode.Of(err, kerr.RequestTimedOut), ErrorMessage: cmp.Or(errcode.Message(err), new("")),
		})
		c.AnswerSize += adminEntryBytes + len(wanted.ResourceName) + encodedSize(configs)
	}
	if d.room < 0 {
		h.Meters.Refused(meters.TooLarge)
	}
}

func (d *configsRequest) configsOf(wanted kmsg.DescribeConfigsRequestResource) ([]config, error) {
	name, names := wanted.ResourceName, wanted.ConfigNames
	switch isTopic := wanted.ResourceType == kmsg.ConfigResourceTypeTopic; {
	case isTopic && !d.MayDescribeTopic(name):
		return nil, d.Forbid(kerr.TopicAuthorizationFailed, name)
	case wanted.ResourceType == kmsg.ConfigResourceTypeGroupConfig:
		return d.groupConfigs(name, names)
	case d.Principal.Role == "":
		return nil, d.Forbid(kerr.ClusterAuthorizationFailed, "")
	case d.room < 0:
		return nil, errTooManyConfigs
	case isTopic:
		s, err := d.snapshot()
		if err != nil {
			return nil, err
		}
		found, err := s.Log(name)
		if err != nil {
			return nil, err
		}
		t := cluster.SettingsOf(s.Outline(found))
		return d.list(fmt.Sprintf("%#v", t), names, func() []config { return append(topicConfigs(t, d.inheritance()), ourConfigs(t, names)...) })
	case wanted.ResourceType != kmsg.ConfigResourceTypeBroker:
		return nil, errNoSettings
	case name == "": // it stands for what has been changed for all brokers while they run
		return nil, nil
	}
	if _, err := strconv.ParseUint(name, 10, 31); err != nil {
		return nil, errcode.Refuse(kerr.InvalidRequest, "the name of a broker is its id")
	}
	return d.list("broker", names, d.brokerConfigs)
}

// list returns the named settings, or all without names. Calls with the same key must build the same settings.
func (d *configsRequest) list(key string, names []string, build func() []config) ([]config, error) {
	configs, isKnown := d.lists[key]
	cost := 0
	if !isKnown || len(names) > 0 {
		configs = d.selectConfigs(build(), names)
		cost = len(key) + len(configs)*configCost
	}
	if len(names) == 0 {
		d.lists[key] = configs
	}
	if err := d.room.take(cost + buffers.Cost(encodedSize(configs))); err != nil {
		return nil, err
	}
	return configs, nil
}

func (d *configsRequest) selectConfigs(all []config, names []string) (selected []config) {
	for _, c := range all {
		if !d.request.IncludeSynonyms {
			c.ConfigSynonyms = nil
		}
		if !d.request.IncludeDocumentation {
			c.Documentation = nil
		}
		if len(names) == 0 || slices.Contains(names, c.Name) {
			selected = append(selected, c)
		}
	}
	return selected
}

func newConfig(name, value string, of kafkasettings.Type, source kmsg.ConfigSource) config {
	c := config{Name: name, Value: &value, ConfigType: kmsg.ConfigType(of), Source: source, IsDefault: source == kmsg.ConfigSourceDefaultConfig}
	if !c.IsDefault {
		c.ConfigSynonyms = []synonym{{Name: name, Value: &value, Source: source}}
	}
	return c
}

// topicConfigs returns only Kafka's settings, so that a tool can create a topic like this one from them, even in Kafka.
func topicConfigs(t kafkasettings.Topic, in inheritance) (configs []config) {
	for _, s := range kafkasettings.All {
		value, isOwn := t.Get(s)
		source := kmsg.ConfigSourceDefaultConfig
		if isOwn {
			source = kmsg.ConfigSourceDynamicTopicConfig
		}
		c := newConfig(s.Name, value, s.Type(), source)
		if s.BrokerName != "" {
			c.ConfigSynonyms = append(c.ConfigSynonyms, synonym{Name: s.BrokerName, Value: new(t.Default(s)), Source: kmsg.ConfigSourceDefaultConfig})
		}
		if slices.Contains(kafkasettings.Limits, s) {
			in.describe(&c, t, s)
		}
		c.Documentation = new("It is stored, and changes nothing.")
		if s.Ours() != "" {
			c.Documentation = new("It takes effect as " + s.Ours() + ".")
		}
		configs = append(configs, c)
	}
	slices.SortFunc(configs, func(a, b config) int { return cmp.Compare(a.Name, b.Name) })
	return configs
}

// ourConfigs returns those of our own settings that a client has asked for by name.
func ourConfigs(t kafkasettings.Topic, names []string) (configs []config) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if value, isSet := t.Settings[name]; isSet && strings.HasPrefix(name, ourPrefix) {
			configs = append(configs, newConfig(name, value, kafkasettings.String, kmsg.ConfigSourceDynamicTopicConfig))
		}
	}
	return configs
}

// brokerConfigs says what a new topic gets, under the names of a broker's settings.
func (h *Handlers) brokerConfigs() []config {
	const static, standard = kmsg.ConfigSourceStaticBrokerConfig, kmsg.ConfigSourceDefaultConfig
	cfg := h.Node.Config()
	t := kafkasettings.New(cfg.Partitioning.ReplicationFactor)
	t.Settings = kafkasettings.WithDefaults(t.Settings, cfg.LogDefaults, false)
	fromTopic := func(name string, s *kafkasettings.Setting) config {
		value, _ := t.Get(s)
		if t.Inherits(s, cfg.LogDefaults) {
			return newConfig(name, value, s.Type(), static)
		}
		return newConfig(name, value, s.Type(), standard)
	}
	configs := []config{
		newConfig("auto.create.topics.enable", strconv.FormatBool(cfg.Kafka.CreatePartitions > 0), kafkasettings.Boolean, static),
		newConfig("num.partitions", strconv.Itoa(max(cfg.Kafka.CreatePartitions, 1)), kafkasettings.Int, static),
		newConfig("default.replication.factor", strconv.Itoa(t.ReplicationFactor), kafkasettings.Int, static),
		fromTopic("log.retention.ms", kafkasettings.Named("retention.ms")),
	}
	for _, s := range kafkasettings.All {
		if s.BrokerName != "" {
			configs = append(configs, fromTopic(s.BrokerName, s))
		}
	}
	for i := range configs {
		configs[i].ReadOnly = true
	}
	return configs
}
