package segments

import (
	"fmt"
	"hash/crc32"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/text/lazyregexp"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// Names are a part of the stored format. A log has the files FOLDER/TOPICID-PARTITION.head, .state, .NUMBER.seg,
// .0.writers, .1.writers, .times and .undecided. A bad block may add .new and .NUMBER.aside, which alone make no log.
const (
	headSuffix      = "head"
	stateSuffix     = "state"
	segmentSuffix   = ".seg"
	writersSuffix   = ".writers"
	timesSuffix     = "times"
	undecidedSuffix = "undecided"
	draftSuffix     = "new"
	asideSuffix     = ".aside"
	brokerSuffix    = "log"

	// restoringSuffix names an empty file that exists until a restore has written all of its logs.
	restoringSuffix = "restoring"
)

var (
	topicID    = lazyregexp.New(`^[0-9a-z]{1,64}$`)
	fileName   = lazyregexp.New(`^([0-9a-z]{1,64})-(\d+)\.(head|state|times|undecided|log|\d+\.seg|[01]\.writers)$`)
	unportable = regexp.MustCompile(`[A-Z]|^\.|\.$|^(con|prn|aux|nul|com\d|lpt\d)(\.|$)`)
)

// folderOf returns the topic's name if every system can use that for a folder. But Windows takes "aux" for a device and
// drops a dot at the end, and like macOS it confuses "Orders" with "orders".
func folderOf(k topic.Key) string {
	if unportable.MatchString(k.Topic) {
		return "+" + k.TopicID + "/+" + k.Topic + "+"
	}
	return k.Topic
}

func stemOf(k topic.Key) string {
	return k.TopicID + "-" + strconv.FormatUint(uint64(k.Partition), 10) + "."
}

// prefixOf returns how the names of a log's files begin.
func prefixOf(k topic.Key) (string, error) {
	if err := metadata.ValidTopicName(k.Topic); err != nil {
		return "", err
	}
	if !topicID().MatchString(k.TopicID) {
		return "", fmt.Errorf("topic %s has the id %.70q, want hexadecimal digits", k.Topic, k.TopicID)
	}
	return folderOf(k) + "/" + stemOf(k), nil
}

func segmentName(prefix string, number uint64) string {
	if number == 0 {
		return prefix + headSuffix
	}
	return fmt.Sprintf("%s%08d%s", prefix, number, segmentSuffix)
}

// parseName returns the log to which a file belongs, and what follows the prefix. It doesn't tell the topic of a broker's file.
func parseName(name string) (k topic.Key, suffix string, ok bool) {
	parts := fileName().FindStringSubmatch(path.Base(name))
	if parts == nil {
		return k, "", false
	}
	partition, err := strconv.ParseUint(parts[2], 10, 32)
	k = topic.Key{Topic: strings.Trim(path.Base(path.Dir(name)), "+"), TopicID: parts[1], Partition: uint32(partition)}
	if !strings.HasPrefix(name, "+") {
		k.Topic = strings.ToLower(k.Topic) // a system that ignores case keeps the name of an older folder
	}
	prefix, invalid := prefixOf(k)
	return k, parts[3], err == nil && (parts[3] == brokerSuffix || invalid == nil && strings.EqualFold(prefix+parts[3], name))
}

// brokerName returns where the example broker has most likely stored a log. List finds the others.
func brokerName(k topic.Key) string {
	folder := k.Topic
	if unportable.MatchString(strings.ToLower(folder)) { // not every system can even look for that name
		folder = fmt.Sprintf("+%s%05x", folder, crc32.ChecksumIEEE([]byte(folder))>>12)
	}
	return folder + "/" + stemOf(k) + brokerSuffix
}
