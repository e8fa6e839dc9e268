package admin

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// inheritance lets the copies of logs.defaults in topics behave like a broker's settings. Package kafkasettings has the rules.
type inheritance struct {
	defaults map[string]string
	// cleansAll gives every new topic with the policy compact,delete a cleaner.
	cleansAll bool
}

func (h *Handlers) inheritance() inheritance {
	cfg := h.Node.Config()
	return inheritance{
		defaults:  cfg.LogDefaults,
		cleansAll: cfg.Kafka.CompactDelete != "expire",
	}
}

// complete applies the rules of inheritance to a change, after a client's edits.
func (in inheritance) complete(change *kafkasettings.Change, edits []edit) {
	// A topic without room for another key does without the mark, so that the client's own change still succeeds.
	mayMark := func() bool { return len(change.Settings) < metadata.MaxTopicSettings }
	for _, s := range kafkasettings.Limits {
		namesOurKey := slices.ContainsFunc(edits, func(e edit) bool { return e.Name == s.Ours() })
		isSet := slices.ContainsFunc(edits, func(e edit) bool { return e.Name == s.Name && e.Op == kmsg.IncrementalAlterConfigOpSet })
		_, hasValue := change.Get(s)
		switch {
		case namesOurKey: // it means just what it says, as in our own commands
		case !change.Deletes():
			if !isSet {
				change.DropInherited(s, in.defaults)
			}
		case !hasValue:
			change.ReturnToInherited(s, in.defaults)
		case isSet && mayMark():
			change.MarkAsOwn(s, in.defaults)
		}
		if mayMark() {
			change.RememberInherited(s, in.defaults)
		}
	}
}

// describe shows an inherited limit as the broker's setting. Tools such as Terraform would otherwise keep trying to delete it.
func (in inheritance) describe(c *config, t kafkasettings.Topic, s *kafkasettings.Setting) {
	const static = kmsg.ConfigSourceStaticBrokerConfig
	brokerName := "log." + s.Name
	standard, hasDefault := kafkasettings.Topic{Settings: in.defaults}.Get(s)
	switch {
	case t.Inherits(s, in.defaults):
		c.Source, c.IsDefault = static, true
		c.ConfigSynonyms[0] = synonym{Name: brokerName, Value: c.Value, Source: static}
	case hasDefault && !c.IsDefault:
		c.ConfigSynonyms = slices.Insert(c.ConfigSynonyms, 1, synonym{Name: brokerName, Value: &standard, Source: static})
	}
}
