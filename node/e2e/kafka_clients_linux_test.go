//go:build long

package e2e

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A kafkaRole is what a client is started as. Programs get it as an argument, followed by the brokers and the topic.
//
// A producer reads lines "KEY:VALUE" until its input ends. For each it prints "ok VALUE PARTITION OFFSET" or "failed VALUE REASON".
// A consumer joins the group that is named after the topic, and prints "VALUE PARTITION OFFSET" until it is stopped.
type kafkaRole string

const (
	defaultProducer    kafkaRole = "produce"
	idempotentProducer kafkaRole = "produce-idempotent"
	plainProducer      kafkaRole = "produce-plain" // for the clients that are idempotent by default
	groupConsumer      kafkaRole = "consume"
	// These consumers can share a group with other clients, and leave it after SIGTERM. The first uses the classic
	// protocol with the assignor "range", and the second has group.protocol=consumer.
	classicMember  kafkaRole = "member-classic"
	consumerMember kafkaRole = "member-consumer"
	// This producer, which only sarama and kafkajs have, reads lines "commit:VALUE" or "abort:VALUE". Each is a transaction that
	// sends the value to all partitions, and the line's number, from 1, as the group's offset in partition 0.
	transactionalProducer kafkaRole = "transact"
	// Those two clients also have a consumer with read_committed, whose group is "committed-TOPIC".
	committedConsumer kafkaRole = "consume-committed"
)

// kafkaJob is one run of a client.
type kafkaJob struct {
	role           kafkaRole
	brokers, topic string
	in             io.Reader
	out, log       io.Writer
}

// kafkaClient is one of Kafka's clients. It keeps its defaults, except that a new group starts at the beginning of the log.
type kafkaClient struct {
	name                  string
	isIdempotentByDefault bool
	// isSilent means that the producer doesn't name the records that were acknowledged. It fails unless all of them were.
	isSilent bool
	// waitsForMinutes means that the client can wait for a frozen node for five minutes, or longer.
	waitsForMinutes bool
	// hasOneTopic means that only the default producer runs.
	hasOneTopic bool
	run         func(context.Context, kafkaJob) error
}

var (
	kcatClient  = kafkaClient{name: "kcat", isSilent: true, run: runKcat}
	franzClient = kafkaClient{name: "franz-go", isIdempotentByDefault: true, run: runFranz}
)

func (j kafkaJob) execute(ctx context.Context, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = j.in, j.out, j.log
	if j.role == classicMember || j.role == consumerMember {
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
		cmd.WaitDelay = 15 * time.Second
	}
	return cmd.Run()
}

// kafkaProgram returns a function that runs a program of testdata, with a job's arguments after the given ones.
func kafkaProgram(program string, args ...string) func(context.Context, kafkaJob) error {
	return func(ctx context.Context, j kafkaJob) error {
		return j.execute(ctx, program, append(args[:len(args):len(args)], string(j.role), j.brokers, j.topic)...)
	}
}

func needKcat(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath("kcat"); err != nil {
		skipOutsideCI(t, "needs kcat: %v", err)
	}
}

func runKcat(ctx context.Context, j kafkaJob) error {
	args := []string{"-b", j.brokers, "-E"} // without -E, kcat exits whenever it has no connection
	switch j.role {
	case groupConsumer:
		args = append(args, "-u", "-f", `%s %p %o\n`, "-X", "auto.offset.reset=earliest", "-G", j.topic, j.topic)
	case idempotentProducer:
		args = append(args, "-P", "-K:", "-t", j.topic, "-X", "enable.idempotence=true")
	default:
		args = append(args, "-P", "-K:", "-t", j.topic)
	}
	return j.execute(ctx, "kcat", args...)
}

func runFranz(ctx context.Context, j kafkaJob) error {
	options := []kgo.Opt{kgo.SeedBrokers(strings.Split(j.brokers, ",")...), kgo.WithLogger(kgo.BasicLogger(j.log, kgo.LogLevelWarn, nil))}
	switch j.role {
	case groupConsumer:
		options = append(options, kgo.ConsumerGroup(j.topic), kgo.ConsumeTopics(j.topic))
	case classicMember:
		options = append(options, kgo.ConsumerGroup(j.topic), kgo.ConsumeTopics(j.topic), kgo.Balancers(kgo.RangeBalancer()))
	case consumerMember:
		options = append(options, kgo.ConsumerGroup(j.topic), kgo.ConsumeTopics(j.topic), kgo.ServerSideBalancer())
	case plainProducer:
		options = append(options, kgo.DisableIdempotentWrite())
	}
	isMember := j.role == classicMember || j.role == consumerMember
	if !isMember { // a member must still be able to leave when ctx has ended
		options = append(options, kgo.WithContext(ctx))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	if j.role == groupConsumer || isMember {
		for ctx.Err() == nil {
			fetches := client.PollFetches(ctx)
			fetches.EachError(func(_ string, partition int32, err error) { fmt.Fprintln(j.log, partition, err) })
			fetches.EachRecord(func(r *kgo.Record) { fmt.Fprintln(j.out, string(r.Value), r.Partition, r.Offset) })
		}
		return ctx.Err()
	}
	for lines := bufio.NewScanner(j.in); lines.Scan(); {
		key, value, _ := strings.Cut(lines.Text(), ":")
		client.Produce(ctx, &kgo.Record{Topic: j.topic, Key: []byte(key), Value: []byte(value)}, func(r *kgo.Record, err error) {
			if err != nil {
				fmt.Fprintln(j.out, "failed", value, err)
			} else {
				fmt.Fprintln(j.out, "ok", value, r.Partition, r.Offset)
			}
		})
	}
	return client.Flush(ctx)
}

// kafkaPython returns the interpreter that $PYTHON names, or else python3.
func kafkaPython(t *testing.T) string {
	t.Helper()
	python := cmp.Or(os.Getenv("PYTHON"), "python3")
	if _, err := stdoutOf(python, "-c", "import confluent_kafka, kafka"); err != nil {
		skipOutsideCI(t, "needs a Python with confluent-kafka and kafka-python, as python3 or in $PYTHON: %v", err)
	}
	return python
}

// pythonClients returns confluent-kafka and kafka-python.
func pythonClients(t *testing.T) []kafkaClient {
	t.Helper()
	python, script := kafkaPython(t), filepath.Join("testdata", "kafka_client.py")
	return []kafkaClient{
		{name: "confluent-kafka", run: kafkaProgram(python, script, "confluent_kafka")},
		{name: "kafka-python", waitsForMinutes: true, run: kafkaProgram(python, script, "kafka")},
	}
}

// buildClient lets build put a client at a path beside rivven-node, and returns that path. A namespace has no network to get
// packages from, so the test's process in there finds what the outer one has built.
func buildClient(t *testing.T, name string, build func(path string) error) string {
	t.Helper()
	node := os.Getenv(namespaceEnvironment)
	isOutside := node == ""
	if isOutside {
		node = mustProgram(t)
	}
	path := filepath.Join(filepath.Dir(node), t.Name()+"-"+name)
	if isOutside {
		t.Cleanup(func() { os.RemoveAll(path) })
		if err := build(path); err != nil {
			t.Fatal(err)
		}
	}
	return path
}

func saramaClient(t *testing.T) kafkaClient {
	t.Helper()
	program := buildClient(t, "sarama", func(program string) error {
		_, err := stdoutOf("go", "build", "-C", filepath.Join("testdata", "sarama"), "-o", program, ".")
		return err
	})
	return kafkaClient{name: "sarama", waitsForMinutes: true, run: kafkaProgram(program)}
}

func javaClient(t *testing.T) kafkaClient {
	t.Helper()
	command := compileJava(t, "KafkaClient")
	return kafkaClient{name: "java", isIdempotentByDefault: true, run: kafkaProgram(command[0], command[1:]...)}
}

// compileJava returns the command that runs a class of testdata.
func compileJava(t *testing.T, class string) []string {
	t.Helper()
	libs := os.Getenv("KAFKA_LIBS")
	if _, err := exec.LookPath("javac"); err != nil || libs == "" {
		skipOutsideCI(t, "needs javac, and a folder with Kafka's jars in $KAFKA_LIBS")
	}
	jars := filepath.Join(libs, "*")
	classes := buildClient(t, class, func(folder string) error {
		_, err := stdoutOf("javac", "-proc:none", "-cp", jars, "-d", folder, filepath.Join("testdata", class+".java"))
		return err
	})
	// Without -XX:-UsePerfData, processes that have the same id in two namespaces would share a file, and print a warning.
	return []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xmx128m", "-cp", classes + ":" + jars, class}
}

func kafkajsClient(t *testing.T) kafkaClient {
	t.Helper()
	if _, err := exec.LookPath("npm"); err != nil {
		skipOutsideCI(t, "needs Node.js with npm: %v", err)
	}
	folder := buildClient(t, "kafkajs", func(folder string) error {
		if err := os.CopyFS(folder, os.DirFS(filepath.Join("testdata", "kafkajs"))); err != nil {
			return err
		}
		_, err := stdoutOf("npm", "ci", "--prefix", folder, "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund", "--no-update-notifier")
		return err
	})
	return kafkaClient{name: "kafkajs", waitsForMinutes: true, run: kafkaProgram("node", filepath.Join(folder, "client.js"))}
}
