package page

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage/storagetest"
)

var myStorage = topiclog.Files("events")

// insert: var topics

func init() { validate(topics) }

// insert: func TestStorage(

type produceRequest struct {
	ProducerID, Number uint64
	Events             [][]byte
}

func _(logs *topiclog.Client, request produceRequest) {
	// insert: stamp :=
	use(cursor, err)
}
