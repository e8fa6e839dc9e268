package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkalink"
)

// KafkaAddress returns the address at which the node listens for Kafka's clients, or "" if it doesn't.
func (n *Node) KafkaAddress() string { return n.state.Load().kafkaAddress }

// addKafka adds the kinds that the server for Kafka's clients needs, if the configuration asks for that server.
func (o *options) addKafka(cfg Config) error {
	switch {
	case cfg.Kafka.Bind == "":
		return nil
	case kafkalink.Linked == nil:
		return errors.New(`kafka.bind_address is set, but this program doesn't contain the server: import _ "github.com/hupe1980/rivven-cluster/node/kafka"`)
	case !o.components.ring || !o.components.swim:
		return errors.New("kafka.bind_address is set, but only a full node can serve Kafka's clients")
	}
	o.kinds = append(o.kinds, kafkalink.Linked.Kinds()...)
	return nil
}

// startKafka listens before the node belongs to a cluster, so that a port that is taken stops the start.
func (r *root) startKafka(actor.Context) error {
	n, bind := r.node, r.node.cfg.Kafka.Bind
	if bind == "" {
		return nil
	}
	listener, err := net.Listen("tcp", bind)
	if err != nil {
		return fmt.Errorf("kafka.bind_address: %w", err)
	}
	address := listener.Addr().String()
	listener = incoming.LimitConnections(listener, n.system.Metrics())
	if secure := r.adminTLS(bind); secure != nil {
		listener = tls.NewListener(listener, secure)
	}
	r.publish(func(f *nodeState) { f.kafkaAddress = address })
	r.kafka = kafkalink.Linked.Start(kafkalink.Host{
		Node: n, Listener: listener, Advertise: advertisedForKafka(n.cfg, address),
		Tokens: r.tokens, Audit: r.audit, Log: n.system.Log().Named("kafka"), Metrics: n.system.Metrics(),
	})
	return nil
}

// advertisedForKafka fills in the host and the port that the configuration leaves open. listening is the listener's address.
func advertisedForKafka(cfg Config, listening string) string {
	_, port, _ := net.SplitHostPort(listening)
	for _, address := range []string{cfg.Kafka.Advertise, cfg.Kafka.Bind, cfg.Advertise} {
		host, given, err := net.SplitHostPort(address)
		switch {
		case err != nil || actors.UnspecifiedHost(host):
		case address == cfg.Kafka.Advertise && given != "0":
			return address
		default:
			return net.JoinHostPort(host, port)
		}
	}
	return listening
}

// drainKafka returns once Kafka's clients have left. It blocks, so the root actor calls it on another goroutine.
func drainKafka(server kafkalink.Server) {
	if server == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), requestsTimeout)
	defer cancel()
	server.Drain(ctx)
}
