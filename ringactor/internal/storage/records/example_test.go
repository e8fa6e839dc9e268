package records_test

import (
	"bytes"
	"fmt"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

func ExampleWriter() {
	var file bytes.Buffer
	w := records.NewWriter(&file, "DEMO", 1)
	w.Write(1, wrapperspb.String("a"))
	_, err := w.Close(wrapperspb.Int64(1)) // the number of records
	fmt.Println(err)

	r, err := records.NewReader(&file, "DEMO", 1, 1<<20)
	for err == nil {
		kind, payload, failure := r.Next()
		if err = failure; err == nil {
			fmt.Println(kind, len(payload))
		}
		if kind == records.KindEnd {
			break
		}
	}
	// Output:
	// <nil>
	// 1 3
	// 0 2
}
