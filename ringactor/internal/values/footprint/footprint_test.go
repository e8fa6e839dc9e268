package footprint

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/gateway/testpb"
)

var everything = (&testpb.Everything{}).ProtoReflect().Descriptor()

const typeOfEverything = `"@type":"x/rivven.gatewaytest.Everything"`

// many joins n elements, in which # is their number.
func many(n int, element string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = strings.ReplaceAll(element, "#", fmt.Sprint(i))
	}
	return strings.Join(all, ",")
}

func liveBytes() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestEstimatesAreCloseToTheDecodedSize(t *testing.T) {
	const n = 20_000
	for _, text := range []string{
		`{"children":[` + many(n, `{}`) + `]}`,
		`{"\u0063hildren" : [` + many(n, ` { "renamed" : "\"]}\\" } `) + `]}`,
		`{"by_name":{` + many(n, `"#":{"other":{}}`) + `}}`,
		`{"byNumber":{` + many(n, `"#":1`) + `}}`,
		`{"doubles":[` + many(n, `0`) + `]}`,
		`{"list":[` + many(n, `[]`) + `]}`,
		`{"object":{` + many(n, `"#":null`) + `}}`,
		`{"value":[` + many(n, `{"a":1}`) + `]}`,
		`{"mask":"` + many(n, `a`) + `"}`,
		`{"renamed":"` + many(10*n, `a`) + `"}`,
	} {
		input, m := []byte(text), &testpb.Everything{}
		_ = protojson.Unmarshal(input, &testpb.Everything{}) // the library sets itself up
		before := liveBytes()
		if err := protojson.Unmarshal(input, m); err != nil {
			t.Fatal(err)
		}
		size := liveBytes() - before
		encoded, _ := proto.Marshal(m)
		for format, got := range map[string]int{"JSON": OfJSON(everything, input, 100), "binary": OfBinary(everything, encoded)} {
			if got < size*2/3 || got > 10*size {
				t.Errorf("%.40s decodes to %d bytes, but the estimate of its %s is %d", text, size, format, got)
			}
		}
	}
}

func TestWhatAnAnyContainsCounts(t *testing.T) {
	children := `"children":[` + many(1000, `{}`) + `]`
	bare := OfJSON(everything, []byte("{"+children+"}"), 100)
	for _, content := range []string{
		typeOfEverything + "," + children,
		`"renamed":"@type","list":[{"@type":"x"}],` + children + "," + strings.Replace(typeOfEverything, "@", `\u0040`, 1),
		`"value":{` + children + "," + typeOfEverything + `},"@type":"x/google.protobuf.Any"`,
	} {
		text, m := []byte(`{"any":{`+content+`}}`), &testpb.Everything{}
		if err := protojson.Unmarshal(text, m); err != nil {
			t.Fatal(err)
		}
		encoded, _ := proto.Marshal(m)
		if json, binary := OfJSON(everything, text, 100), OfBinary(everything, encoded); json < bare || binary < bare*9/10 {
			t.Errorf("%.60s: the estimates are %d and %d, but %d without the Any", content, json, binary, bare)
		}
	}
}

func TestLevelsOfAnyAreLimited(t *testing.T) {
	var m proto.Message = &testpb.Add{}
	for level := 1; level <= maxAnys+1; level++ {
		m, _ = anypb.New(m)
		text, _ := protojson.Marshal(m)
		encoded, _ := proto.Marshal(m)
		d := m.ProtoReflect().Descriptor()
		if want := level > maxAnys; OfJSON(d, text, 10_000) > Max != want || OfBinary(d, encoded) > Max != want {
			t.Fatalf("%d levels exceed the limit: %t", level, !want)
		}
	}
}

// messagesIn counts a message and those in it.
func messagesIn(m protoreflect.Message) int {
	n := 1
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsMap() && f.MapValue().Message() != nil:
			v.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool { n += messagesIn(v.Message()); return true })
		case f.IsMap() || f.Message() == nil:
		case f.IsList():
			for i := range v.List().Len() {
				n += messagesIn(v.List().Get(i).Message())
			}
		default:
			n += messagesIn(v.Message())
		}
		return true
	})
	return n
}

func FuzzNoMessageIsMissed(f *testing.F) {
	f.Add([]byte(`{"children":[{},{"byName":{"a\"":{}}}],"value":[{"a":[]}],"any":{` + typeOfEverything + `}}`))
	f.Add([]byte("\x62\x02\x62\x00\x6a\x00\x63\x64"))
	f.Fuzz(func(t *testing.T, input []byte) {
		m := &testpb.Everything{}
		if got := OfJSON(everything, input, 10_000); protojson.Unmarshal(input, m) == nil && got < messageCost*messagesIn(m.ProtoReflect()) {
			t.Errorf("the estimate of the JSON is %d for %v", got, m)
		}
		if got := OfBinary(everything, input); proto.Unmarshal(input, m) == nil && got < messageCost*messagesIn(m.ProtoReflect()) {
			t.Errorf("the estimate is %d for %v", got, m)
		}
	})
}
