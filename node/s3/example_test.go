package s3_test

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/node/s3"
)

// Open only reads the destination. A secret in it is refused, and not repeated.
func ExampleOpen() {
	_, err := s3.Open("s3://backups/prod?endpoint=http://127.0.0.1:8333")
	fmt.Println(err)
	_, err = s3.Open("s3://id:secret@backups/prod")
	fmt.Println(err)
	// Output:
	// <nil>
	// it contains credentials: put them in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or in ~/.aws/credentials
}
