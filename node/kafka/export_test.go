package kafka

import (
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/budget"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkatest"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/produce"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
)

// The tests with real nodes use these.

var WriterOf = produce.WriterOf

const MaxBatchBytes = records.MaxBatchBytes

const MemoryBudget = budget.Requests + budget.Batches + budget.Answers + budget.Ahead

var (
	Frames     = kafkatest.Frames
	ReadAnswer = kafkatest.ReadAnswer
	Batch      = kafkatest.Batch
	BatchOf    = kafkatest.BatchOf
	Produce    = kafkatest.Produce
)
