package deploycheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// declares reports whether a program has replica actors for a topic.
func declares(program []ringactor.Kind, topic string) bool {
	return slices.ContainsFunc(program, func(k ringactor.Kind) bool { return k.IsForTopics() && metadata.MatchTopic(k.Name, topic) })
}

// isConfigured reports whether a topic matches the setting logs.topics of one of the members.
func isConfigured(members []client.Member, topic string) bool {
	const tag = "cluster$records" // a part of the wire format
	return slices.ContainsFunc(members, func(m client.Member) bool {
		patterns := strings.Split(m.Tags[tag], ",")
		return slices.ContainsFunc(patterns, func(pattern string) bool { return metadata.MatchTopic(pattern, topic) })
	})
}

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
		case isConfigured(members.Members, t.Name):
			if slices.ContainsFunc(program, ringactor.Kind.IsForTopics) { // which ends the default that kafka.bind_address gives the setting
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
