package indexes

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
)

var number = regexp.MustCompile(`^(-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][-+]?[0-9]+)?|[-+]Inf|NaN)$`)

// Parse returns the value that an operator has typed. Null, bools and numbers are as in JSON, and times as
// in RFC 3339. All else is a string, and so is anything in double quotes, with the escapes of Go.
func Parse(text string) (any, error) {
	switch {
	case text == "null":
		return nil, nil
	case text == "true", text == "false":
		return text == "true", nil
	case strings.HasPrefix(text, `"`):
		unquoted, err := strconv.Unquote(text)
		if err != nil {
			return nil, fmt.Errorf("%.100q begins with a quote, but is no quoted string", text)
		}
		return unquoted, nil
	case number.MatchString(text):
		return parseNumber(text)
	}
	if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
		return t, nil
	}
	return text, nil
}

func parseNumber(text string) (any, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, nil
	}
	if n, err := strconv.ParseUint(text, 10, 64); err == nil {
		return n, nil
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return nil, fmt.Errorf("the number %.100s is too large: put it in double quotes if it is a string", text)
	}
	return f, nil
}

// TextsAt formats each value of the tuple at an index position as a text that [Parse] reads back.
func TextsAt(position string) (texts []string) {
	for value, rest := cut(position); value != ""; value, rest = cut(rest) {
		texts = append(texts, format(value[0], value[1:]))
	}
	return texts
}

func format(tag byte, value string) string {
	switch tag {
	case tagBool:
		return strconv.FormatBool(value[0] == 1)
	case tagNumber:
		return formatNumber(table.Uint(value), int64(value[8])<<8+int64(value[9])-1<<15)
	case tagTime:
		return time.Unix(table.Int(value), int64(binary.BigEndian.Uint32([]byte(value[8:])))).UTC().Format(time.RFC3339Nano)
	case tagText:
		text := table.Text(value)
		quoted := strconv.Quote(text)
		if parsed, _ := Parse(text); parsed != any(text) || text == "" || len(quoted) != len(text)+2 {
			return quoted
		}
		return text
	}
	return "null"
}

func formatNumber(bits uint64, rest int64) string {
	f := math.Float64frombits(bits &^ (1 << 63))
	if bits < 1<<63 {
		f = math.Float64frombits(^bits)
	}
	if f != math.Trunc(f) || math.Abs(f) > 1<<64 {
		return strconv.FormatFloat(f, 'g', -1, 64)
	}
	whole, _ := big.NewFloat(f).Int(nil)
	return whole.Add(whole, big.NewInt(rest)).String()
}
