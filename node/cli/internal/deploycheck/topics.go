package deploycheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// declares reports whether a program has replica actors for a topic. No pattern matches the topic of partition actors.
func declares(program []ringactor.Kind, topic string) bool {
	hasActors := func(k ringactor.Kind) bool { return k.Props != nil && k.Name == topic }
	matches := func(k ringactor.Kind) bool { return k.IsForTopics() && metadata.MatchTopic(k.Name, topic) }
	return slices.ContainsFunc(program, matches) && !slices.ContainsFunc(program, hasActors)
}

func hasReplicas(k ringactor.Kind) bool { return k.IsForTopics() && k.Props == nil }

// checkTopics compares the cluster's topics with those for which the program has replica actors.
func (c *check) checkTopics(ctx context.Context, program []ringactor.Kind) {
	say := func(s Severity, format, subject string) {
		c.add(Finding{Severity: s, Message: fmt.Sprintf(format, subject)})
	}
	status, err := c.api.Status(ctx)
	var members *client.Members
	if err == nil {
		members, err = c.api.Members(ctx)
	}
	if err != nil {
		say(Unchecked, "the topics could not be read: %s", err.Error())
		c.failure = cmp.Or(c.failure, err)
		return
	}
	for _, t := range status.TopicHealth {
		switch {
		case declares(program, t.Name):
		case AnyDeclares(members.Members, TagConfiguredLogs, t.Name):
			if slices.ContainsFunc(program, hasReplicas) { // which ends the default that kafka.bind_address gives the setting
				say(Warning, "this program declares topics, but not %s. That one stays online only if logs.topics is set in the nodes' configuration.", t.Name)
			}
		case t.Undeclared:
			say(Warning, "neither this program nor a running one declares the tracked topic %s. Delete it if you no longer need its data.", t.Name)
		default:
			say(Error, "this program doesn't declare the tracked topic %s, so its partitions would go offline. Declare it, or delete the topic first.", t.Name)
		}
	}
	for _, t := range status.Topics {
		if declares(program, t.Name) && !slices.ContainsFunc(status.TopicHealth, func(h client.TopicHealth) bool { return h.Name == t.Name }) {
			say(Warning, `the topic %s is untracked, so this program runs no replicas of it until you use "topics track".`, t.Name)
		}
	}
}
