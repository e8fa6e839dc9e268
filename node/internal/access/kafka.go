package access

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The parts of a role for Kafka's clients, as in "kafka:produce=orders,clicks;consume=orders;groups=billing-". They are
// part of the format of token files. Versions that don't know them refuse the line.
const (
	kafkaRole                               = "kafka:"
	produceList, consumeList, groupsList    = "produce", "consume", "groups"
	manageList                              = "manage"
	listSeparator, listAssignment, wildcard = ";", "=", "*"
	// prefixEndings are the characters that make a name a prefix, and belong to it.
	prefixEndings = "-._"
)

// kafkaRoleExample shows the form of a role in errors about the token file.
const kafkaRoleExample = `"kafka:produce=orders;consume=orders,stock;groups=billing"`

var escapeListItem = strings.NewReplacer("%", "%25", ",", "%2C", " ", "%20", listSeparator, "%3B").Replace

// KafkaRole returns a role for Kafka's clients. It may write to the topics in produce, and read those in consume, as a
// member of the groups in groups. Those also decide its transactional ids: see [Role.MayUseTransactionalID]. The role
// may do nothing else.
//
// A name is exact, unless it ends in "-", ".", "_" or "*". So "orders" covers only itself, "orders-" covers
// "orders-eu" but not "orders", "orders*" covers both and also "orders2", and "*" covers all names.
//
// Each list has at most 64 names. consume needs groups, and groups needs consume or produce.
func KafkaRole(produce, consume, groups []string) (Role, error) {
	return KafkaManagerRole(produce, consume, groups, nil)
}

// KafkaManagerRole returns a [KafkaRole] that may also manage the topics in manage: see [Role.MayManage].
func KafkaManagerRole(produce, consume, groups, manage []string) (Role, error) {
	switch {
	case len(produce)+len(consume)+len(groups)+len(manage) == 0:
		return "", errors.New("the role needs names of topics to produce, to consume or to manage")
	case len(consume) > 0 && len(groups) == 0, len(groups) > 0 && len(consume)+len(produce) == 0:
		return "", errors.New("a role that consumes needs both a name of a topic and a name of a group")
	}
	var lists []string
	for _, list := range []struct {
		name  string
		names []string
	}{{produceList, produce}, {consumeList, consume}, {groupsList, groups}, {manageList, manage}} {
		if len(list.names) > maxRolePrefixes {
			return "", fmt.Errorf("the list %s has %d names, at most %d are allowed", list.name, len(list.names), maxRolePrefixes)
		}
		var words []string
		for _, name := range list.names {
			if err := checkKafkaName(name); err != nil {
				return "", err
			}
			words = append(words, escapeListItem(name))
		}
		if len(words) > 0 {
			lists = append(lists, list.name+listAssignment+strings.Join(words, kindsSeparator))
		}
	}
	return Role(kafkaRole + strings.Join(lists, listSeparator)), nil
}

func checkKafkaName(name string) error {
	switch {
	case name == "":
		return errors.New(`a name is empty: write "*" for all names`)
	case len(name) > maxPrefixBytes:
		return fmt.Errorf("name %.40q has %d bytes, at most %d are allowed", name, len(name), maxPrefixBytes)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("name %.70q has an invisible character or is not UTF-8", name)
	}
	return nil
}

// IsTeam reports whether the role is a [KafkaRole].
func (r Role) IsTeam() bool { return strings.HasPrefix(string(r), kafkaRole) }

// MayDescribeTopic reports whether the role may know that a topic exists, and see its partitions and settings.
func (r Role) MayDescribeTopic(topic string) bool {
	return r.MayProduce(topic) || r.MayConsume(topic) || r.MayManage(topic) || r.Allows(ReadOnly)
}

// MayProduce reports whether the role may write events to a topic. Only Admin and a [KafkaRole] can.
func (r Role) MayProduce(topic string) bool { return r.lists(produceList, topic, covers) }

// MayConsume reports whether the role may read the events of a topic. Only Admin and a [KafkaRole] can.
func (r Role) MayConsume(topic string) bool { return r.lists(consumeList, topic, covers) }

// MayUseGroup reports whether the role may join a consumer group, and read or commit its offsets.
func (r Role) MayUseGroup(group string) bool { return r.lists(groupsList, group, covers) }

// MayUseTransactionalID reports whether the role may produce with a transactional id, which fences its previous
// producer. It may if it may use a group with that name, or if Kafka Streams makes that id for one of its groups.
func (r Role) MayUseTransactionalID(id string) bool { return r.lists(groupsList, id, coversID) }

// MayManage reports whether the role may create, grow, change, trim and delete a topic through Kafka's protocol. That
// includes neither its events nor its settings that begin with "log.".
func (r Role) MayManage(topic string) bool { return r.lists(manageList, topic, covers) }

// covers reports whether an entry of a list stands for a name. The entry isn't empty.
func covers(entry, name string) bool {
	if prefix, isPrefix := prefixOf(entry); isPrefix {
		return strings.HasPrefix(name, prefix)
	}
	return name == entry
}

func prefixOf(entry string) (prefix string, isPrefix bool) {
	prefix, hasWildcard := strings.CutSuffix(entry, wildcard)
	return prefix, hasWildcard || strings.Contains(prefixEndings, entry[len(entry)-1:])
}

// TopicsToCreate returns the names and the prefixes of the topics that a [KafkaRole] can create, be it by managing them
// or on their first use.
func (r Role) TopicsToCreate() (names, prefixes []string) {
	lists := r.KafkaNames()
	for _, entry := range slices.Concat(lists.Manage, lists.Produce) {
		if prefix, isPrefix := prefixOf(entry); isPrefix {
			prefixes = append(prefixes, prefix)
		} else {
			names = append(names, entry)
		}
	}
	return names, prefixes
}

// streamsSuffix matches what Kafka Streams appends to its application.id, which is also its group, to make a
// transactional id. That is the UUID of the process with the number of a thread, or a task such as 0_3 under the older
// guarantee exactly_once. Neither can begin with "-eu-", so the app "billing" never covers the ids of "billing-eu".
var streamsSuffix = regexp.MustCompile(`^-([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}-[0-9]+|[0-9]+_[0-9]+)$`)

func coversID(entry, id string) bool {
	suffix, hasPrefix := strings.CutPrefix(id, entry)
	return covers(entry, id) || hasPrefix && streamsSuffix.MatchString(suffix)
}

// lists reports whether a list of the role has an entry that matches a name. It is called for each topic of each
// request, so it builds no slices.
func (r Role) lists(listName, name string, matches func(entry, name string) bool) bool {
	lists, isKafka := strings.CutPrefix(string(r), kafkaRole)
	if !isKafka {
		return r == Admin
	}
	for list := range strings.SplitSeq(lists, listSeparator) {
		found, words, _ := strings.Cut(list, listAssignment)
		if found != listName {
			continue
		}
		for word := range strings.SplitSeq(words, kindsSeparator) {
			entry, err := url.PathUnescape(word)
			if err == nil && entry != "" && matches(entry, name) {
				return true
			}
		}
	}
	return false
}

// KafkaNames are the lists from which [KafkaManagerRole] has made a role.
type KafkaNames struct {
	Produce, Consume, Groups, Manage []string
}

// KafkaNames returns the lists of a role for Kafka's clients. They are empty for all other roles.
func (r Role) KafkaNames() KafkaNames {
	lists, isKafka := strings.CutPrefix(string(r), kafkaRole)
	if !isKafka {
		return KafkaNames{}
	}
	names, _ := parseKafka(lists) // a faulty role has none
	return names
}

func parseKafka(lists string) (KafkaNames, error) {
	names := map[string][]string{}
	for list := range strings.SplitSeq(lists, listSeparator) {
		listName, words, _ := strings.Cut(list, listAssignment)
		if !slices.Contains([]string{produceList, consumeList, groupsList, manageList}, listName) {
			return KafkaNames{}, fmt.Errorf("%.40q is none of produce=NAME, consume=NAME, groups=NAME and manage=NAME, as in %s",
				list, kafkaRoleExample)
		}
		for word := range strings.SplitSeq(words, kindsSeparator) {
			name, err := url.PathUnescape(word)
			if err != nil {
				return KafkaNames{}, fmt.Errorf(`name %.70q has a "%%" without two hexadecimal digits: write %%25`, word)
			}
			names[listName] = append(names[listName], name)
		}
	}
	return KafkaNames{
		Produce: names[produceList],
		Consume: names[consumeList],
		Groups:  names[groupsList],
		Manage:  names[manageList],
	}, nil
}

// checkKafka returns an error unless the lists of a role are such as KafkaManagerRole makes them.
func checkKafka(lists string) error {
	names, err := parseKafka(lists)
	if err == nil {
		_, err = KafkaManagerRole(names.Produce, names.Consume, names.Groups, names.Manage)
	}
	return err
}
