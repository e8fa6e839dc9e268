package metadata

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
)

func settings(keysAndValues ...string) (list []*TopicSetting) {
	for i := 0; i < len(keysAndValues); i += 2 {
		list = append(list, &TopicSetting{Key: keysAndValues[i], Value: keysAndValues[i+1]})
	}
	return list
}

func numberedSettings(count, valueBytes int) (list []*TopicSetting) {
	for i := range count {
		list = append(list, &TopicSetting{Key: fmt.Sprintf("k%03d", i), Value: strings.Repeat("v", valueBytes)})
	}
	return list
}

func withSettings(t testing.TB, list []*TopicSetting) *world {
	w, create := newWorld(t, 3), orders()
	create.Settings = list
	w.must(create)
	return w
}

func TestSettingsLiveWithTheirTopic(t *testing.T) {
	changed := func(t testing.TB) *world {
		w := withSettings(t, settings("owner", "billing", "log.max_age", "7d", "old", "x"))
		// Apply doesn't know what a key means.
		w.must(&UpdateTopicConfig{Name: "orders", SetSettings: settings("log.future", "", "log.max_age", "12h"), RemoveSettings: []string{"old", "absent"}})
		w.must(&UpdateTopicConfig{Name: "orders", MinIsr: new(uint32(1))})
		return w
	}
	w := changed(t)
	if got, want := w.state.Topic("orders").SettingsMap(), map[string]string{"owner": "billing", "log.max_age": "12h", "log.future": ""}; !maps.Equal(got, want) {
		t.Errorf("the settings are %v, want %v", got, want)
	}
	testGoldenSnapshot(t, "testdata/snapshot-v1-settings", func(t testing.TB) State { return changed(t).state })
	w.must(&DeleteTopic{Name: "orders"})
	if w.must(orders()); w.state.Topic("orders").Settings != nil {
		t.Errorf("a new topic has the settings of the deleted one: %v", w.state.Topic("orders"))
	}
}

func TestSettingsAreBounded(t *testing.T) {
	for reason, lists := range map[string][][]*TopicSetting{
		ReasonLimit:   {numberedSettings(33, 0), numberedSettings(1, 1025), numberedSettings(4, 1021)},
		ReasonInvalid: {{nil}, settings("", "v"), settings("a b", ""), settings(strings.Repeat("k", 129), ""), settings("k", "\x1b[2J"), settings("k", "\xff"), settings("k", "1", "k", "2")},
	} {
		for _, list := range lists {
			w, create := withSettings(t, nil), orders()
			create.Name, create.Id, create.Settings = "other", topicID(2), list
			w.refused(reason, create)
			w.refused(reason, &UpdateTopicConfig{Name: "orders", MinIsr: new(uint32(1)), SetSettings: list})
		}
	}
	for _, full := range [][]*TopicSetting{numberedSettings(32, 0), numberedSettings(4, 1020)} {
		w := withSettings(t, full)
		w.refused(ReasonLimit, &UpdateTopicConfig{Name: "orders", SetSettings: settings("x", "")})
		w.refused(ReasonInvalid, &UpdateTopicConfig{Name: "orders", SetSettings: settings("k000", ""), RemoveSettings: []string{"k000"}})
		w.must(&UpdateTopicConfig{Name: "orders", SetSettings: settings("x", ""), RemoveSettings: []string{"k000"}})
	}
}

func TestSettingsNeedRoom(t *testing.T) {
	w := withSettings(t, settings("k", "ab"))
	for command, grows := range map[proto.Message]bool{
		&CreateTopic{Name: "other", Settings: settings("k", "")}:                                   true,
		&UpdateTopicConfig{Name: "orders", SetSettings: settings("k", "abc")}:                      true,
		&UpdateTopicConfig{Name: "orders", SetSettings: settings("log.max_age", "7d")}:             false,
		&UpdateTopicConfig{Name: "orders", SetSettings: settings("log.max_bytes", "1GB", "x", "")}: true,
		&UpdateTopicConfig{Name: "orders", SetSettings: settings("k", "cd")}:                       false,
		&UpdateTopicConfig{Name: "orders", RemoveSettings: []string{"k"}}:                          false,
	} {
		if w.state.Grows(command) != grows {
			t.Errorf("%v grows: %t", command, w.state.Grows(command))
		}
	}
}

func TestListOfTopicsCountsTheirSettings(t *testing.T) {
	w := newWorld(t, 3)
	for i := range byte(65) {
		create := orders()
		create.Name, create.Id, create.Settings = fmt.Sprint("t", i), topicID(i), numberedSettings(4, 1020)
		w.must(create)
	}
	if list := w.state.listTopics(&ListTopics{}); len(list.Topics) != 64 || !list.More {
		t.Errorf("the page has %d topics, and more: %t", len(list.Topics), list.More)
	}
}
