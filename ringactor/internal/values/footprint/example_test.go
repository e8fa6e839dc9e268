package footprint_test

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/footprint"
)

func ExampleOfJSON() {
	list := (&structpb.ListValue{}).ProtoReflect().Descriptor()
	for _, text := range []string{`["` + strings.Repeat("abc", 600_000) + `"]`, "[" + strings.Repeat("{},", 600_000) + "{}]"} {
		fmt.Println(footprint.OfJSON(list, []byte(text), 100) > footprint.Max)
	}
	// Output:
	// false
	// true
}
