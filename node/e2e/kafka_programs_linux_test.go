//go:build long

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
)

// These tests run the programs that need compacted topics. Each gets only the settings without which it doesn't start.

const programPartitions = 3

// kafkaHost is three nodes that serve such a program.
type kafkaHost struct {
	recordedKafka
	brokers string
}

// startKafkaHost takes further keys below "cluster".
func startKafkaHost(t *testing.T, settings string) kafkaHost {
	needKcat(t)
	k := newStockKafka(t, 3)
	var addresses []string
	for i, port := range freeport.Ports(t, len(k.members)) {
		k.address = fmt.Sprint("127.0.0.1:", port)
		addresses = append(addresses, k.address)
		k.members[i].environment = []string{"RIVVEN_KAFKA_BIND_ADDRESS=" + k.address}
		k.members[i].moreYAML = settings
	}
	k.startAndWait(k.members...)
	return kafkaHost{k, strings.Join(addresses, ",")}
}

var createsTopics = fmt.Sprintf("  kafka:\n    create_partitions: %d\n", programPartitions)

// javaWith returns the command for Java with the jars in the folder that a variable names.
func javaWith(t *testing.T, variable string) []string {
	t.Helper()
	needPrograms(t, "javac")
	libs := os.Getenv(variable)
	if libs == "" {
		skipOutsideCI(t, `needs a folder of jars in $%s: "bash .ci/run kafka_programs" installs them`, variable)
	}
	return []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx1g", "-cp", filepath.Join(libs, "*")}
}

// launch runs a program until the test ends, or until stop has let it shut down.
func (k kafkaHost) launch(command []string, args ...string) (log *output, stop func()) {
	p := k.launchProcess(command, args...)
	return p.log, p.stop
}

// A kafkaProcess is a program that runs against a kafkaHost. Both stop and kill wait for its end.
type kafkaProcess struct {
	log        *output
	stop, kill func()
	process    *os.Process
}

// javaError matches a logged error with the line that names its exception, or a cause of that.
var javaError = regexp.MustCompile(`(?m)^(.* ERROR .*\n.*|Caused by: .*)\n`)

func (k kafkaHost) launchProcess(command []string, args ...string) kafkaProcess {
	log := &output{}
	cmd := exec.CommandContext(k.t.Context(), command[0], slices.Concat(command[1:], args)...)
	cmd.Stdout, cmd.Stderr = log, log
	_, err := cmd.StdinPipe() // the broker runs until its input ends
	k.must(err)
	k.must(cmd.Start())
	wait := sync.OnceValue(cmd.Wait)
	k.t.Cleanup(func() {
		wait()
		if k.t.Failed() {
			failures := strings.Join(javaError.FindAllString(log.String(), -1), "")
			k.t.Logf("%q has these errors:\n%.12000s\nand ends with:\n%s", args, failures, log.tail(8000))
		}
	})
	stop := func() {
		k.must(cmd.Process.Signal(syscall.SIGTERM))
		limit := time.AfterFunc(patience, func() { cmd.Process.Kill() })
		wait()
		if !limit.Stop() {
			k.t.Fatalf("%q doesn't shut down", args)
		}
	}
	kill := func() {
		k.must(cmd.Process.Kill())
		wait()
	}
	return kafkaProcess{log, stop, kill, cmd.Process}
}

// feed produces lines of the form KEY:VALUE.
func (k kafkaHost) feed(brokers, topic string, count int, line func(int) string) {
	var lines, log strings.Builder
	for i := range count {
		fmt.Fprintln(&lines, line(i))
	}
	job := kafkaJob{role: idempotentProducer, brokers: brokers, topic: topic, in: strings.NewReader(lines.String()), log: &log}
	if err := runKcat(k.t.Context(), job); err != nil {
		k.t.Fatalf("produce to %s: %v\n%s", topic, err, &log)
	}
}

// kcatLines reads a topic to its end, and returns each record in one of kcat's formats.
func kcatLines(ctx context.Context, brokers, topic, format string) ([]string, error) {
	out, err := exec.CommandContext(ctx, "kcat", "-b", brokers, "-C", "-t", topic, "-e", "-E", "-q", "-f", format+`\n`).Output()
	return nonEmptyLines(string(out)), err
}

func nonEmptyLines(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

func countDistinct(lines []string) int {
	return len(slices.Compact(slices.Sorted(slices.Values(lines))))
}

func (k kafkaHost) awaitRecords(topic, format string, check func(lines []string) error) {
	k.t.Helper()
	tick := time.Tick(time.Second)
	k.until("the records of "+topic, kafkaPatience, func(ctx context.Context) error {
		lines, err := kcatLines(ctx, k.brokers, topic, format)
		if err == nil {
			err = check(lines)
		}
		if err != nil {
			<-tick
		}
		return err
	})
}

// clean takes a topic that has superseded records, and waits until they are gone.
func (k kafkaHost) clean(topic string) {
	k.t.Helper()
	await := func(isClean bool) {
		k.awaitRecords(topic, "%k", func(keys []string) error {
			if distinct := countDistinct(keys); (distinct == len(keys)) != isClean {
				return fmt.Errorf("%d records have %d keys", len(keys), distinct)
			}
			return nil
		})
	}
	await(false)
	k.command(k.members[0], "topics", "update", topic, "--set", "log.compact.max_lag=1s")
	await(true)
}

// throughKill kills the leader of a topic's first partition while a program has work, and later starts it again.
func (k kafkaHost) throughKill(topic string, giveWork, awaitResult func()) {
	described, err := k.api.Topic(k.t.Context(), topic)
	k.must(err)
	leader := k.members[max(described.Partitions[0].Leader, 1)-1]
	giveWork()
	leader.kill()
	giveWork()
	awaitResult()
	k.t.Logf("the program works without node %d", leader.id)
	k.startAndWait(leader)
	giveWork()
	awaitResult()
}

func TestKafkaProgramStreams(t *testing.T) {
	t.Parallel()
	const words, perRound, changelog = 500, 10, "wordcount-store-changelog"
	java := javaWith(t, "KAFKA_STREAMS_LIBS")
	k := startKafkaHost(t, createsTopics)
	want, count := map[string]string{}, 0
	sendWords := func() {
		count += perRound
		k.feed(k.brokers, "words", words*perRound, func(i int) string {
			word := fmt.Sprint("word", i%words)
			want[word] = fmt.Sprint(count)
			return fmt.Sprint(i, ":", word)
		})
	}
	awaitCounts := func() {
		k.awaitRecords("counts", "%k %s", func(lines []string) error {
			got := map[string]string{}
			for _, line := range lines {
				word, number, _ := strings.Cut(line, " ")
				got[word] = number
			}
			if len(lines) != words*count || !maps.Equal(got, want) {
				return fmt.Errorf("want %d for each word, and %d records say %.200s", count, len(lines), fmt.Sprint(got))
			}
			return nil
		})
	}
	sendWords()
	folder := t.TempDir()
	_, stop := k.launch(java, "testdata/WordCount.java", k.brokers, folder)
	awaitCounts()
	k.throughKill(changelog, sendWords, awaitCounts)
	stop()
	if stores, _ := filepath.Glob(filepath.Join(folder, "wordcount", "*", "rocksdb")); len(stores) != programPartitions {
		t.Fatalf("RocksDB has the folders %q", stores)
	}

	k.must(os.RemoveAll(folder))
	k.clean(changelog)
	log, stop := k.launch(java, "testdata/WordCount.java", k.brokers, folder)
	sendWords()
	awaitCounts()
	stop()
	restored := 0
	for _, line := range log.lines("restored records: ") {
		var records int
		fmt.Sscanf(line, "restored records: %d", &records)
		restored += records
	}
	if restored != words {
		t.Errorf("Streams has restored %d counts from %d records", words, restored)
	}
	k.noPanics()
}

func TestKafkaProgramStreamsWithWindows(t *testing.T) {
	t.Parallel()
	const words, perRound, changelog = 100, 10, "windowed-store-changelog"
	java := javaWith(t, "KAFKA_STREAMS_LIBS")
	k := startKafkaHost(t, createsTopics)
	for round := 1; round <= 2; round++ { // the second has to restore its counts from the cleaned changelog
		k.feed(k.brokers, "words", words*perRound, func(i int) string { return fmt.Sprint(i, ":word", i%words) })
		_, stop := k.launch(java, "testdata/WindowedCount.java", k.brokers, t.TempDir())
		k.awaitRecords("counts", "%s", func(counts []string) error {
			final := slices.DeleteFunc(counts, func(count string) bool { return count != fmt.Sprint(round*perRound) })
			if len(final) != words {
				return fmt.Errorf("%d of %d words have their count", len(final), words)
			}
			return nil
		})
		stop()
		if round == 1 {
			k.command(k.members[0], "topics", "update", changelog, "--set", "log.compact.max_lag=1s")
			k.awaitRecords(changelog, "%o", func(offsets []string) error {
				if len(offsets) != words {
					return fmt.Errorf("%d records for %d words", len(offsets), words)
				}
				return nil
			})
		}
	}
	described, err := k.api.Topic(t.Context(), changelog)
	k.must(err)
	if s := described.Settings; s["log.compact.delete"] != "true" || s["log.max_age"] == "" {
		t.Errorf("the changelog has the settings %v", s)
	}
	k.noPanics()
}

const workerProperties = `
bootstrap.servers=%s
listeners=%s
group.id=connect
key.converter=org.apache.kafka.connect.json.JsonConverter
value.converter=org.apache.kafka.connect.json.JsonConverter
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
status.storage.topic=connect-status
`

const workerClass = "org.apache.kafka.connect.cli.ConnectDistributed"

// configureWorker returns the file with a Connect worker's settings, and the address of its API.
func (k kafkaHost) configureWorker() (file, api string) {
	file = filepath.Join(k.dir, "worker.properties")
	api = fmt.Sprint("http://127.0.0.1:", freeport.Ports(k.t, 1)[0])
	writeFile(k.t, file, fmt.Appendf(nil, workerProperties, k.brokers, api))
	return file, api
}

func (k kafkaHost) putConnector(api, name string, settings map[string]string) {
	body, err := json.Marshal(settings)
	k.must(err)
	k.until("the worker takes the connector "+name, kafkaPatience, func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodPut, api+"/connectors/"+name+"/config", strings.NewReader(string(body)))
		k.must(err)
		request.Header.Set("Content-Type", "application/json")
		answer, err := k.http.Do(request)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		if text, _ := io.ReadAll(answer.Body); answer.StatusCode >= 300 {
			return fmt.Errorf("%s: %s", answer.Status, text)
		}
		return nil
	})
}

// The worker copies one file into a topic, and that topic into another file.
func TestKafkaProgramConnect(t *testing.T) {
	t.Parallel()
	const perRound = 1000
	java := javaWith(t, "KAFKA_CONNECT_LIBS")
	k := startKafkaHost(t, createsTopics)
	in, err := os.Create(filepath.Join(k.dir, "in"))
	k.must(err)
	defer in.Close()
	out, written := filepath.Join(k.dir, "out"), 0
	writeFile(t, out, nil)
	copied := func() []string { return nonEmptyLines(textOf(t, out)) }
	addLines := func() {
		for range perRound {
			fmt.Fprintln(in, "line", written)
			written++
		}
	}
	awaitCopy := func() {
		k.awaitRecords("lines", "%o", func(records []string) error {
			if lines := copied(); countDistinct(lines) != written || len(lines) < len(records) {
				return fmt.Errorf("the sink has %d of %d lines, and the topic %d", countDistinct(lines), written, len(records))
			}
			return nil
		})
	}
	file, api := k.configureWorker()
	_, stop := k.launch(java, workerClass, file)
	source := map[string]string{"connector.class": "FileStreamSource", "file": in.Name(), "topic": "lines"}
	k.putConnector(api, "source", source)
	k.putConnector(api, "sink", map[string]string{"connector.class": "FileStreamSink", "file": out, "topics": "lines"})
	addLines()
	awaitCopy()
	source["batch.size"] = "100" // a change restarts the task, which supersedes records in all of the worker's topics
	k.putConnector(api, "source", source)
	k.throughKill("connect-configs", addLines, awaitCopy)
	stop()

	for _, topic := range []string{"connect-configs", "connect-offsets", "connect-status"} {
		k.clean(topic)
	}
	before := len(copied()) // the worker's producer isn't idempotent, so the kill may have repeated lines
	addLines()
	k.launch(java, workerClass, file)
	awaitCopy()
	if added := len(copied()) - before; added != perRound {
		t.Errorf("after its restart the worker has copied %d lines, want only the %d new ones", added, perRound)
	}
	k.noPanics()
}

// Such a log ends with the cleaner's hidden events, for which no client may wait.
func TestKafkaProgramsReadACleanedTopic(t *testing.T) {
	t.Parallel()
	const keys, records = 300, 3000
	clients := []kafkaClient{javaClient(t), kcatClient, franzClient}
	k := startKafkaHost(t, "")
	for _, c := range clients {
		topic := c.name
		k.command(k.members[0], "topics", "create", topic, "--partitions", "1", "--set", "log.compact=true")
		k.feed(k.brokers, topic, records, func(i int) string { return fmt.Sprint(i%keys, ":", i) })
		k.clean(topic)

		var out output
		var consumer sync.WaitGroup
		consumer.Go(func() {
			c.run(t.Context(), kafkaJob{role: groupConsumer, brokers: k.brokers, topic: topic, out: &out, log: t.Output()})
		})
		t.Cleanup(consumer.Wait)
		k.until(c.name+" has no lag", patience, func(ctx context.Context) error {
			group, err := k.api.KafkaGroup(ctx, topic)
			if err != nil {
				return err
			}
			if p := group.Partitions; len(p) != 1 || p[0].Lag == nil || *p[0].Lag > 0 || *p[0].Offset != records || len(out.lines()) < keys {
				return fmt.Errorf("after %d records the group is %+v", len(out.lines()), group)
			}
			return nil
		})
		for i, line := range out.lines() {
			if want := fmt.Sprintf("%d 0 %[1]d\n", records-keys+i); line != want {
				t.Fatalf("%s prints %q, want %q", c.name, line, want)
			}
		}
		end, err := stdoutOf("kcat", "-b", k.brokers, "-Q", "-t", topic+":0:-1") // Kafka's tools compute the lag from this
		if err != nil || !strings.HasSuffix(string(end), fmt.Sprintln(" offset", records)) {
			t.Errorf("the end is %q, want %d: %v", end, records, err)
		}
	}
}
