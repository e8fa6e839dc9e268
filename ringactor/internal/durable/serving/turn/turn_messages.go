package turn

import "google.golang.org/protobuf/proto"

// Message is documented as durable.TurnMessage.
type Message struct {
	Kind    string
	Key     string
	Message proto.Message
	Call    bool
}

// Send implements durable.Turn.Send.
func (t *Turn) Send(kind, key string, message proto.Message) {
	t.sent = append(t.sent, Message{Kind: kind, Key: key, Message: t.given.add(message)})
}

// Call implements durable.Turn.Call.
func (t *Turn) Call(kind, key string, message proto.Message) {
	t.sent = append(t.sent, Message{Kind: kind, Key: key, Message: t.given.add(message), Call: true})
}

// Sender implements durable.Turn.Sender.
func (t *Turn) Sender() (kind, key string) { return t.senderKind, t.senderKey }

// Run implements durable.Turn.Run.
func (t *Turn) Run(message proto.Message) { t.started = append(t.started, t.given.add(message)) }

// Publish implements durable.Turn.Publish.
func (t *Turn) Publish(event proto.Message) { t.published = append(t.published, t.given.add(event)) }

// Sent implements durable.Turn.Sent.
func (t *Turn) Sent() []Message {
	t.settle()
	return t.sent
}

// Started implements durable.Turn.Started.
func (t *Turn) Started() []proto.Message {
	t.settle()
	return t.started
}

// Published implements durable.Turn.Published.
func (t *Turn) Published() []proto.Message {
	t.settle()
	return t.published
}
