package kafkagroups

// ExchangeHeartbeat lets tests without a cluster do what a node does.
var ExchangeHeartbeat = exchangeHeartbeat
