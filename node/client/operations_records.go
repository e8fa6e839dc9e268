package client

import "github.com/hupe1980/rivven-cluster/node/internal/api/operation"

func (operations) ReadRecords() (op operation.Of[*RecordQuery, *RecordPage]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/topics/{name}/records/read",
		Needs:   operation.ConsumeTopic,
		Summary: "Read, search or follow the records of a log.",
		Description: "It changes nothing, and is a POST so that search terms stay out of URLs. One request works for " +
			"about a second, so a page may be short or empty although more follow. Go on with its field next.",
		Parameters: []parameter{topicParam},
		Answer:     "One page of records, and how far the read has come.",
		Errors:     []int{404, 409, 413, 415, 504},
	})
	return op
}

func (operations) GetRecord() (op operation.Of[none, *Record]) {
	op.Spec = declare(spec{
		Route:      "GET /v1/topics/{name}/partitions/{partition}/records/{offset}",
		Needs:      operation.ConsumeTopic,
		Summary:    "Read one whole record of a log.",
		Parameters: []parameter{topicParam, partitionParam, {Name: "offset", In: operation.Path, Type: operation.Number}},
		Answer:     "The record, of which nothing is cut.",
		Errors:     []int{404, 409, 504},
	})
	return op
}

func (operations) WriteRecords() (op operation.Of[*RecordWrite, *RecordsWritten]) {
	op.Spec = declare(spec{
		Route:   "POST /v1/topics/{name}/records",
		Needs:   operation.ProduceTopic,
		Summary: "Append records to a log.",
		Description: "The records for one partition are stored together and in order, or not at all. If only some " +
			"partitions have stored theirs, the error has the code unknown_outcome and names them.",
		Parameters: []parameter{topicParam},
		Answer:     "All in-sync replicas have synced the records.",
		Errors:     []int{404, 409, 413, 415, 504},
	})
	return op
}
