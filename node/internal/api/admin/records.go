package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/records"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// maxRecordsBody fits 1 MiB of records, even if JSON escapes every byte of them.
const maxRecordsBody = 7 << 20

// decodedRecordBytes is about the memory that a record takes during a write, besides its bytes.
const decodedRecordBytes = 256

// recordWrite is the body of a write.
type recordWrite struct{ client.RecordWrite }

// MaxValues is enough for all fields of the most records, and for as many headers.
func (recordWrite) MaxValues() int { return 1 << 15 }

// logsOf is a variable so that this package's tests can make a partition fail.
var logsOf = records.LogsOf

// recordRight is the right to consume a topic, or to produce to it.
type recordRight struct {
	need  operation.Need
	topic string
}

// lacking returns what a role lacks for the right, or "".
func (n recordRight) lacking(role access.Role) string {
	switch {
	case n.need == operation.ConsumeTopic && !role.MayConsume(n.topic):
		return fmt.Sprintf("a token with --consume for topic %.249q", n.topic)
	case n.need == operation.ProduceTopic && !role.MayProduce(n.topic):
		return fmt.Sprintf("a token with --produce for topic %.249q", n.topic)
	}
	return ""
}

type recordHandlers struct {
	*parts
	// service is made on first use, so that a node on which nobody looks at records needs no client of logs.
	service func() *records.Service
}

func (s *Server) recordTable() []route {
	h := recordHandlers{parts: s.parts()}
	h.service = sync.OnceValue(func() *records.Service {
		return records.New(logsOf(topiclog.NewClient(topicHandlers{h.parts})))
	})
	return []route{
		{Spec: api.ReadRecords().Spec, body: jsonBody, serve: h.readRecords},
		writes(api.GetRecord().Spec, h.getRecord),
		accepts(api.WriteRecords(), h.writeRecords),
	}
}

// topicIn returns the topic in the path of a request, unless it is known to be no log.
func (s recordHandlers) topicIn(r *http.Request) (records.Topic, error) {
	topics := topicHandlers{s.parts}
	d, err := topics.topics().Describe(r.Context(), r.PathValue("name"))
	if err != nil {
		return records.Topic{}, topicLookupError(err, "try again")
	}
	t := records.Topic{
		Name:       d.Name,
		ID:         d.ID,
		Partitions: uint32(len(d.Partitions)),
		HasRecords: d.Settings["log.records"] == "true",
		NeedsKeys:  kafkasettings.Topic{Settings: d.Settings}.NeedsKeys(),
	}
	if limit, err := strconv.Atoi(d.Settings[kafkasettings.MaxMessageBytes]); err == nil {
		t.MaxBatchBytes = &limit
	}
	if writer, _ := r.Context().Value(writerKey{}).(string); writer != "" {
		t.Disks = diskShare{s.cfg.Tokens, writer, &d}
	}
	for i := range d.Partitions {
		if d.Partitions[i].Leader != 0 {
			t.Led = append(t.Led, uint32(i))
		}
	}
	if !d.Tracked || !t.HasRecords && len(t.Led) > 0 && !topics.mayBeLog(r.Context(), &d, t.Led[0]) {
		message := fmt.Sprintf("topic %q is no replicated log, so the cluster stores no records of it", d.Name)
		return t, &client.Error{Code: client.CodeRefused, Message: message}
	}
	return t, nil
}

// writerKey is the key under which the context of a write has its user's name.
type writerKey struct{}

// diskShare implements [records.Disks] for one user and one topic.
type diskShare struct {
	tokens *access.Tokens
	user   string
	topic  *topic.Description
}

func (s diskShare) Check(partition uint32) error {
	return s.tokens.CheckDisks(s.user, s.topic.Partitions[partition].InSync, s.topic.MinInSync)
}

func (s diskShare) Count(bytes int) { s.tokens.CountStored(s.user, bytes) }

// mayBeLog asks the leader of a partition, because an app's own replica would never answer a read.
func (s topicHandlers) mayBeLog(ctx context.Context, d *topic.Description, number uint32) bool {
	p := &d.Partitions[number]
	p.Replicas = []uint64{p.Leader} // a silent follower must not delay the request
	log, err := s.describeLog(ctx, d, int(number), 1)
	return err != nil || len(log.Partitions)+len(log.Unanswered) > 0
}

func (s recordHandlers) readRecords(w http.ResponseWriter, r *http.Request) error {
	var q client.RecordQuery
	if err := decodeBody(w, r, &q); err != nil {
		return err
	}
	t, err := s.topicIn(r)
	if err != nil {
		return err
	}
	patience, cancel := s.streams.UntilEnd(r.Context())
	defer cancel()
	page, err := s.service().Read(r.Context(), patience, t, &q)
	if err != nil {
		return recordError(err)
	}
	if refusal := s.server().stillAllowed(r); refusal != nil { // the token may have been revoked during the wait
		return refusal
	}
	teamOf(r).censorRecords(page)
	auditDetail(r, func() string { return describeRead(&q, page) })
	return s.answerWithRecords(w, r, page)
}

// describeRead tells the audit stream how records were read. It leaves out what was searched for, which is users' data.
func describeRead(q *client.RecordQuery, page *client.RecordPage) string {
	verb := "read"
	if q.Search != nil {
		verb = "search"
	}
	switch {
	case q.Cursor != "":
		verb += " from a cursor"
	case q.Offset != nil:
		verb += fmt.Sprintf(" from offset %d", *q.Offset)
	case q.Time != nil:
		verb += " from " + q.Time.UTC().Format(time.RFC3339)
	case q.From != "":
		verb += " from " + string(q.From)
	default:
		verb += " from " + string(client.FromNewest)
	}
	if q.Partition != nil {
		verb += fmt.Sprintf(" in partition %d", *q.Partition)
	}
	return fmt.Sprintf("%s, records: %d", verb, len(page.Records))
}

func (s recordHandlers) getRecord(w http.ResponseWriter, r *http.Request) error {
	number, err := partitionIn(r)
	if err != nil {
		return err
	}
	offset, err := strconv.ParseUint(r.PathValue("offset"), 10, 63)
	if err != nil {
		return invalid("%.50q is not an offset", r.PathValue("offset"))
	}
	t, err := s.topicIn(r)
	if err != nil {
		return err
	}
	record, err := s.service().Get(r.Context(), t, number, offset)
	if err != nil {
		return recordError(err)
	}
	return s.answerWithRecords(w, r, record)
}

// hold counts memory like the body of a request, until it is released.
func (s recordHandlers) hold(r *http.Request, bytes int) (release func(), _ error) {
	counted := bytes - freeBodyBytes
	switch {
	case counted <= 0:
		return func() {}, nil
	case !s.bodies.add(teamOf(r).Name, counted):
		return nil, errNoRoom
	}
	return func() { s.bodies.add(teamOf(r).Name, -counted) }, nil
}

// encodeRecords gives a page its binary form if the request accepts that.
func encodeRecords(r *http.Request, answer any) (body []byte, mediaType string, err error) {
	if page, ok := answer.(*client.RecordPage); ok && strings.Contains(r.Header.Get("Accept"), page.MediaType()) {
		const overhead = 32 // about what a record adds to its key and value
		size := min(int(page.ScannedBytes), 2<<20) + overhead*len(page.Records)
		body, err = page.AppendBinary(make([]byte, 0, size))
		return body, page.MediaType(), err
	}
	body, err = json.Marshal(answer)
	return body, "application/json", err
}

// answerWithRecords counts an answer while it is sent. Otherwise each slow client could hold megabytes.
func (s recordHandlers) answerWithRecords(w http.ResponseWriter, r *http.Request, answer any) error {
	body, mediaType, err := encodeRecords(r, answer)
	if err != nil {
		return fmt.Errorf("encoding the answer: %w", err)
	}
	release, err := s.hold(r, len(body))
	if err != nil {
		return err
	}
	defer release()
	setJSONHeaders(w.Header())
	w.Header().Set("Content-Type", mediaType)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(http.StatusOK)
	_, _ = w.Write(body) // the client may have closed the connection
	return nil
}

func (s recordHandlers) writeRecords(w http.ResponseWriter, r *http.Request, _ func(*client.RecordWrite) error) (*client.RecordsWritten, error) {
	var in recordWrite
	if err := decodeUpTo(w, r, maxRecordsBody, &in); err != nil {
		return nil, err
	}
	release, err := s.hold(r, len(in.Records)*decodedRecordBytes)
	if err != nil {
		return nil, err
	}
	defer release()
	t, err := s.topicIn(r)
	if err != nil {
		return nil, err
	}
	auditDetail(r, func() string { return fmt.Sprintf("write, records: %d", len(in.Records)) })
	written, err := s.service().Write(r.Context(), t, in.Records)
	return written, recordError(err)
}

// recordError keeps a caller who has left from being logged as a defect.
func recordError(err error) error {
	if errors.Is(err, context.Canceled) && !errors.Is(err, partition.ErrUnknownOutcome) {
		return &client.Error{Code: client.CodeUnavailable, Message: "the request was cancelled", Cause: err}
	}
	return logError(err)
}
