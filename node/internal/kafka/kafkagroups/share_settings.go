package kafkagroups

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/internal/text/lazyregexp"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

// A ShareSetting is one of the settings of a share group. Its name is a stored format.
type ShareSetting struct {
	Name, Default string
	Type          kafkasettings.Type
	// Effect completes a sentence that begins with "It".
	Effect string
	// least and most limit a number, and check is for a text.
	least, most int64
	check       func(string) error
}

func number(name string, standard, least, most int64, effect string) *ShareSetting {
	text := strconv.FormatInt(standard, 10)
	return &ShareSetting{Name: name, Default: text, Type: kafkasettings.Int, Effect: effect, least: least, most: most}
}

func boolean(name, effect string) *ShareSetting {
	return &ShareSetting{Name: name, Default: "true", Type: kafkasettings.Boolean, Effect: effect}
}

func text(name, standard string, check func(string) error, effect string) *ShareSetting {
	return &ShareSetting{Name: name, Default: standard, Type: kafkasettings.String, Effect: effect, check: check}
}

// The numbers have the widest ranges that a broker of Kafka's can be given, or wider ones, because a node has no setting for them.
var (
	startSetting = text("share.auto.offset.reset", "earliest", func(value string) error {
		_, err := parseStart(value)
		return err
	}, "says where the group begins in a topic.")
	isolationSetting = text("share.isolation.level", "read_committed", checkIsolation, "says whether aborted records are delivered.")
	lockSetting      = number("share.record.lock.duration.ms", 30_000, 1000, 3_600_000, "is how long a member holds a record.")
	attemptsSetting  = number("share.delivery.count.limit", delivery.DefaultAttempts, 2, 25, "is how often a record is delivered.")
	openSetting      = number("share.partition.max.record.locks", delivery.DefaultMaxOpen, 100, 10_000,
		"limits the open records of a partition.")
	backoffSetting = number("share.release.backoff.ms", delivery.DefaultBackoff.Milliseconds(), 0, delivery.MaxBackoff.Milliseconds(),
		"is the pause after a record's first release. Each later one is five times as long, up to a minute.")
	renewSetting   = boolean("share.renew.acknowledge.enable", "lets members renew their locks.")
	sessionSetting = number("share.session.timeout.ms", int64(consumerSessionMs), MinSession.Milliseconds(), MaxSession.Milliseconds(),
		"applies to the members that join afterwards.")
	heartbeatSetting = number("share.heartbeat.interval.ms", calmIntervalMs, 500, 60_000, "applies to the members that join afterwards.")
	// DeadLettersSetting names the topic for dead records.
	DeadLettersSetting = text("errors.deadletterqueue.topic.name", "", checkDeadLetters, "names the topic to which dead records move.")
	copySetting        = boolean("errors.deadletterqueue.copy.record.enable", "gives dead letters their keys, values and headers.")
)

// ShareSettings lists the settings of a share group in the order of their names.
var ShareSettings = []*ShareSetting{
	copySetting,
	DeadLettersSetting,
	number("share.assignment.interval.ms", 1000, 0, math.MaxInt32, "is stored, and changes nothing."),
	startSetting, attemptsSetting, heartbeatSetting, isolationSetting, openSetting, lockSetting, backoffSetting, renewSetting, sessionSetting,
}

// ShareSettingNamed returns nil for an unknown name.
func ShareSettingNamed(name string) *ShareSetting {
	if i := slices.IndexFunc(ShareSettings, func(s *ShareSetting) bool { return s.Name == name }); i >= 0 {
		return ShareSettings[i]
	}
	return nil
}

// Parse checks a value, and returns its usual spelling.
func (s *ShareSetting) Parse(value string) (string, error) {
	value = strings.TrimSpace(value)
	var err error
	switch s.Type {
	case kafkasettings.Int:
		n, bad := strconv.ParseInt(value, 10, 32)
		if bad == nil && s.least <= n && n <= s.most {
			return strconv.FormatInt(n, 10), nil
		}
		err = fmt.Errorf("want a number from %d to %d", s.least, s.most)
	case kafkasettings.Boolean:
		if lower := strings.ToLower(value); lower == "true" || lower == "false" {
			return lower, nil
		}
		err = errors.New("want true or false")
	default:
		err = s.check(value)
	}
	if err != nil {
		return "", fmt.Errorf("%s is %.60q: %w", s.Name, value, err)
	}
	return value, nil
}

// In returns the setting's value among those of a group, and whether the group has set it.
func (s *ShareSetting) In(stored []delivery.Setting) (_ delivery.Setting, isSet bool) {
	if i := slices.IndexFunc(stored, func(own delivery.Setting) bool { return own.Name == s.Name }); i >= 0 {
		return stored[i], true
	}
	return delivery.Setting{Name: s.Name, Value: s.Default}, false
}

func (s *ShareSetting) textIn(stored []delivery.Setting) string {
	own, _ := s.In(stored)
	return own.Value
}

func (s *ShareSetting) numberIn(stored []delivery.Setting) int32 {
	n, _ := strconv.ParseInt(s.textIn(stored), 10, 32) // Parse has checked it
	return int32(n)
}

// CheckShareSettings returns an error if some settings contradict each other.
func CheckShareSettings(all []delivery.Setting) error {
	if sessionSetting.numberIn(all) <= heartbeatSetting.numberIn(all) {
		return fmt.Errorf("%s must be greater than %s", sessionSetting.Name, heartbeatSetting.Name)
	}
	return nil
}

// ShareRules returns the rules of a share group with some settings.
func ShareRules(stored []delivery.Setting) delivery.Rules {
	start, _ := parseStart(startSetting.textIn(stored)) // Parse has checked it
	letters, _ := DeadLettersSetting.In(stored)
	return delivery.Rules{
		Lock:          time.Duration(lockSetting.numberIn(stored)) * time.Millisecond,
		Backoff:       time.Duration(backoffSetting.numberIn(stored)) * time.Millisecond,
		Attempts:      int(attemptsSetting.numberIn(stored)),
		MaxOpen:       int(openSetting.numberIn(stored)),
		Start:         start,
		WantsAll:      strings.EqualFold(isolationSetting.textIn(stored), "read_uncommitted"),
		RefusesRenews: renewSetting.textIn(stored) == "false",
		DeadLetters:   delivery.DeadLetters{Topic: letters.Value, User: letters.User, OmitsContent: copySetting.textIn(stored) == "false"},
	}
}

func checkIsolation(value string) error {
	if value != "read_committed" && value != "read_uncommitted" {
		return errors.New("want read_committed or read_uncommitted")
	}
	return nil
}

func checkDeadLetters(value string) error {
	switch {
	case value == "":
		return nil
	case strings.HasPrefix(value, "__"):
		return errors.New("names that begin with two underscores are reserved")
	}
	return metadata.ValidTopicName(value)
}

// isoDuration matches the durations of ISO 8601 that Java parses, without their signs.
var isoDuration = lazyregexp.New(`^P(?:(\d{1,5})D)?(?:T(?:(\d{1,6})H)?(?:(\d{1,8})M)?(?:(\d{1,9}(?:\.\d{0,9})?)S)?)?$`)

func parseStart(value string) (delivery.Start, error) {
	if value == "earliest" || value == "latest" {
		return delivery.Start{AtEnd: value == "latest"}, nil
	}
	duration, hasPrefix := strings.CutPrefix(value, "by_duration:")
	duration = strings.ToUpper(duration)
	parts := isoDuration().FindStringSubmatch(duration)
	if !hasPrefix || parts == nil || duration == "P" || strings.HasSuffix(duration, "T") {
		return delivery.Start{}, errors.New("want earliest, latest, or by_duration: and a duration such as PT1H")
	}
	var seconds float64
	for i, unit := range []float64{24 * 60 * 60, 60 * 60, 60, 1} {
		count, _ := strconv.ParseFloat(parts[i+1], 64) // it is 0 if the part is missing
		seconds += count * unit
	}
	const century = 100 * 365 * 24 * 60 * 60
	age := time.Duration(min(seconds, century) * float64(time.Second))
	return delivery.Start{Age: age, AtEnd: age == 0}, nil
}
