//go:build long

package kafka_test

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A fieldTree is an answer, or a part of one, without what a server may choose freely: ids, times, and the order of named elements.
type fieldTree struct {
	text string
	// parts are the fields of a struct, as ".Name", or the elements of an array, as "[name]" or "[index]".
	parts map[string]fieldTree
}

// namingFields tell the elements of an array apart. The first that an element has counts.
var namingFields = []string{"Topic", "Partition", "Group", "GroupID", "MemberID", "ResourceName", "Name", "Key", "ApiKey", "TransactionalID"}

var (
	runPrefix = regexp.MustCompile(`^run\d{6}-`)
	// memberID keeps the beginning of an id apart, because clients read it.
	memberID = regexp.MustCompile(`^(.*-)([0-9a-f]{32}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$`)
)

func (s *side) fieldsOf(request kmsg.Request, answer kmsg.Response) fieldTree {
	r := fieldReader{side: s}
	r.fetch, _ = request.(*kmsg.FetchRequest)
	return r.read("", reflect.ValueOf(answer))
}

type fieldReader struct {
	*side
	// fetch is the request if it is a Fetch, and inTopic is the topic whose partitions are being read.
	fetch   *kmsg.FetchRequest
	inTopic string
}

func (r fieldReader) read(name string, v reflect.Value) fieldTree {
	switch {
	case v.Kind() == reflect.Pointer && v.IsNil():
		return fieldTree{text: "null"}
	case v.Kind() == reflect.Pointer:
		return r.read(name, v.Elem())
	case v.Kind() == reflect.Struct:
		return r.readStruct(v)
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		return r.readArray(v)
	}
	return fieldTree{text: r.textOf(name, v.Interface())}
}

func (r fieldReader) readStruct(v reflect.Value) fieldTree {
	if t, ok := v.Interface().(kmsg.FetchResponseTopic); ok {
		r.inTopic = t.Topic
	}
	tree := fieldTree{text: "present", parts: map[string]fieldTree{}}
	for i := range v.NumField() {
		switch f := v.Type().Field(i); {
		case f.Name == "RecordBatches" && !v.Field(i).IsNil():
			tree.parts[".Records"] = r.readArray(reflect.ValueOf(r.recordsOf(v.Interface().(kmsg.FetchResponseTopicPartition))))
		case f.Name == "AcquiredRecords": // the next case has them
		case f.Name == "Records":
			tree.parts[".Records"] = r.readArray(reflect.ValueOf(acquiredIn(v.Interface().(kmsg.ShareFetchResponseTopicPartition))))
		case f.IsExported():
			tree.parts["."+f.Name] = r.read(f.Name, v.Field(i))
		}
	}
	return tree
}

func (r fieldReader) readArray(v reflect.Value) fieldTree {
	byName := map[string]reflect.Value{}
	for i := range v.Len() {
		name := strconv.Itoa(i)
		for _, field := range namingFields {
			if f := reflect.Indirect(v.Index(i).FieldByName(field)); f.IsValid() {
				name = r.plain(fmt.Sprint(f.Interface()))
				break
			}
		}
		if t, ok := v.Index(i).Interface().(kmsg.MetadataResponseTopic); ok && t.Topic == nil { // so that it is compared with an empty name
			name = ""
		}
		for byName[name].IsValid() { // a request may name something twice
			name += "'"
		}
		if !runPrefix.MatchString(name) { // otherwise it belongs to another run
			byName[name] = v.Index(i)
		}
	}
	tree := fieldTree{text: "present", parts: map[string]fieldTree{}}
	for _, name := range slices.Sorted(maps.Keys(byName)) { // so that both sides number their ids alike
		element := fieldTree{text: "present"}
		if !strings.HasPrefix(name, "__") { // the id of one of Kafka's own topics would shift the numbers
			element = r.readStruct(byName[name])
		}
		tree.parts["["+name+"]"] = element
	}
	return tree
}

// fetchedRecord is what a consumer sees of a record, whatever the boundaries of the batches are.
type fetchedRecord struct {
	Offset, Timestamp, ProducerID int64
	LeaderEpoch                   int32
	TimestampType                 int8
	Codec                         uint8
	RecordKey, Value              []byte
	Headers                       string
}

func (r fieldReader) recordsOf(p kmsg.FetchResponseTopicPartition) (records []fetchedRecord) {
	var from kgo.ProcessFetchPartitionOpts
	if r.fetch.IsolationLevel == 1 {
		from.IsolationLevel = kgo.ReadCommitted()
	}
	for _, t := range r.fetch.Topics {
		for _, asked := range t.Partitions {
			if t.Topic == r.inTopic && asked.Partition == p.Partition {
				from.Offset = asked.FetchOffset
			}
		}
	}
	found, _ := kgo.ProcessFetchPartition(from, &p, kgo.DefaultDecompressor(), nil)
	if found.Err != nil && p.ErrorCode == 0 {
		panic(found.Err)
	}
	for _, f := range found.Records {
		records = append(records, fetchedRecord{
			Offset: f.Offset, Timestamp: f.Timestamp.UnixMilli(), ProducerID: f.ProducerID, LeaderEpoch: f.LeaderEpoch,
			TimestampType: f.Attrs.TimestampType(), Codec: f.Attrs.CompressionType(),
			RecordKey: f.Key, Value: f.Value, Headers: fmt.Sprintf("%#v", f.Headers),
		})
	}
	return records
}

func (s *side) textOf(name string, value any) string {
	switch v := value.(type) {
	case string:
		switch {
		case strings.HasSuffix(name, "ErrorMessage") && v != "":
			return "text"
		case name == "ClusterID" && v != "":
			return s.number("cluster", v)
		}
		return strconv.Quote(s.plain(v))
	case []byte:
		if v == nil {
			return "null"
		}
		return strconv.Quote(s.plain(string(v)))
	case []string:
		return s.plain(fmt.Sprint(v))
	case [16]byte:
		if v == [16]byte{} {
			return "zero"
		}
		return s.number("topic", string(v[:]))
	case int16:
		if strings.HasSuffix(name, "ErrorCode") && v != 0 {
			return kerr.TypedErrorForCode(v).Message
		}
	case int32:
		switch {
		case name == "Port" && strings.HasSuffix(s.address, fmt.Sprint(":", v)):
			return "own"
		case (name == "MemberEpoch" || name == "Epoch" || name == "GroupEpoch" || name == "AssignmentEpoch") && v > 0: // of the newer protocols
			return "positive"
		case name == "SessionID" && v != 0:
			return s.number("session", fmt.Sprint(v))
		}
	case int64:
		switch {
		case name == "ProducerID" && v >= 0:
			return s.number("producer", fmt.Sprint(v))
		case name == "UsableBytes" && v > 0: // others write to the same disk
			return "some"
		case strings.Contains(name, "Time") && time.Since(time.UnixMilli(v)).Abs() < 30*time.Minute:
			return "now"
		}
	}
	return fmt.Sprint(value)
}

// plain removes from a text what differs between runs.
func (s *side) plain(text string) string {
	if parts := memberID.FindStringSubmatch(text); parts != nil {
		return s.number(parts[1], parts[2])
	}
	return strings.ReplaceAll(text, s.prefix, "")
}

// number replaces an id, so that it still shows whether two ids are the same.
func (s *side) number(sort, id string) string {
	if !slices.Contains(s.ids[sort], id) {
		s.ids[sort] = append(s.ids[sort], id)
	}
	return fmt.Sprint(sort, "#", slices.Index(s.ids[sort], id)+1)
}

// A difference is one field of one answer.
type difference struct {
	step, field  string
	version      int16
	theirs, ours string
}

func (d difference) String() string {
	return fmt.Sprintf("%s: %s in version %d: Kafka %.100s, we %.100s", d.step, d.field, d.version, d.theirs, d.ours)
}

func (d difference) between(theirs, ours string) difference {
	d.theirs, d.ours = cmp.Or(theirs, "absent"), cmp.Or(ours, "absent")
	return d
}

// within returns the differences at d's field and below. Where the codes differ, it leaves out the fields beside them.
func (d difference) within(theirs, ours fieldTree) (found []difference) {
	if theirs.text != ours.text {
		return []difference{d.between(theirs.text, ours.text)}
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(theirs.parts)), maps.Keys(ours.parts))
	slices.Sort(names)
	if code := ".ErrorCode"; theirs.parts[code].text != ours.parts[code].text {
		names = []string{code}
	}
	for _, name := range slices.Compact(names) {
		inner := d
		inner.field += name
		found = append(found, inner.within(theirs.parts[name], ours.parts[name])...)
	}
	return found
}

func (d difference) isPassing() bool {
	const passing = "closed|REQUEST_TIMED_OUT|NOT_LEADER_*|LEADER_NOT_AVAILABLE|NOT_ENOUGH_REPLICAS|*COORDINATOR*"
	return fitsPattern(passing, d.theirs) || fitsPattern(passing, d.ours)
}

func (d difference) matches(i intention) bool {
	return fitsPattern(i.field, d.field) && fitsPattern(i.step, d.step) && fitsPattern(i.kafka, d.theirs) && fitsPattern(i.we, d.ours)
}

// compiledPatterns caches a *regexp.Regexp for each pattern.
var compiledPatterns sync.Map

func fitsPattern(pattern, text string) bool {
	compiled, ok := compiledPatterns.Load(pattern)
	if !ok {
		expression := strings.NewReplacer(`\*`, ".*", `\|`, "|").Replace(regexp.QuoteMeta(cmp.Or(pattern, "*")))
		compiled = regexp.MustCompile("^(" + expression + ")$")
		compiledPatterns.Store(pattern, compiled)
	}
	return compiled.(*regexp.Regexp).MatchString(text)
}
