package world

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
)

// contentDepth limits how far contentKey follows pointers, which may form cycles.
const contentDepth = 12

// contentKey orders what goroutines send at the same time. Unlike fmt, it prints no addresses.
func contentKey(message any) string {
	_, content, sender := actor.UnwrapEnvelope(message)
	var b strings.Builder
	writeContent(&b, reflect.ValueOf(&content).Elem(), contentDepth)
	return b.String() + sender.GetId()
}

func writeContent(b *strings.Builder, v reflect.Value, depth int) {
	if depth == 0 || !v.IsValid() {
		return
	}
	switch v.Kind() {
	case reflect.Interface:
		if !v.IsNil() {
			b.WriteString(v.Elem().Type().String())
		}
		writeContent(b, v.Elem(), depth)
	case reflect.Pointer:
		writeContent(b, v.Elem(), depth-1)
	case reflect.Struct:
		// The private fields of a protobuf message are caches.
		_, generated := v.Type().FieldByName("sizeCache")
		for i := range v.NumField() {
			if !generated || v.Type().Field(i).IsExported() {
				writeContent(b, v.Field(i), depth-1)
			}
		}
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8 {
			b.Write(v.Bytes())
			break
		}
		for i := range v.Len() {
			writeContent(b, v.Index(i), depth-1)
		}
	case reflect.Map:
		var entries []string
		for key, value := range v.Seq2() {
			var entry strings.Builder
			writeContent(&entry, key, depth-1)
			writeContent(&entry, value, depth-1)
			entries = append(entries, entry.String())
		}
		slices.Sort(entries)
		b.WriteString(strings.Join(entries, ""))
	case reflect.Chan, reflect.Func, reflect.Uintptr, reflect.UnsafePointer:
	default:
		fmt.Fprint(b, v)
	}
	b.WriteByte(' ')
}
