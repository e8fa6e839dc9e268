package kafkasettings

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Type is the type of a setting's values, with its number in Kafka's protocol.
type Type int8

// The types that the settings of a topic have.
const (
	Boolean Type = 1
	String  Type = 2
	Int     Type = 3
	Long    Type = 5
	Double  Type = 6
	List    Type = 7
)

// values describes what Kafka accepts for a setting.
type values struct {
	of Type
	// wanted completes a sentence that begins with "want".
	wanted string
	// parse returns the usual spelling of a value.
	parse func(text string) (value string, ok bool)
}

func ints(least, most int64) values {
	return values{Int, fmt.Sprintf("a number from %d to %d", least, most), func(text string) (string, bool) {
		n, err := strconv.ParseInt(text, 10, 64)
		return strconv.FormatInt(n, 10), err == nil && n >= least && n <= most
	}}
}

func longs(least int64) values {
	v := ints(least, math.MaxInt64)
	v.of = Long
	return v
}

// number takes a value that ints or longs have accepted.
func number(value string) int64 {
	n, _ := strconv.ParseInt(value, 10, 64)
	return n
}

var booleans = values{Boolean, "true or false", func(text string) (string, bool) {
	value := strings.ToLower(text)
	return value, value == "true" || value == "false"
}}

var ratios = values{Double, "a number from 0 to 1", func(text string) (string, bool) {
	ratio, err := strconv.ParseFloat(text, 64)
	value := strconv.FormatFloat(ratio, 'f', -1, 64)
	if !strings.Contains(value, ".") {
		value += ".0"
	}
	return value, err == nil && ratio >= 0 && ratio <= 1
}}

var replicas = values{String, "PARTITION:BROKER", func(text string) (string, bool) {
	partition, broker, _ := strings.Cut(text, ":")
	return text, partition != "" && broker != "" && strings.Trim(partition+broker, "0123456789") == ""
}}

func oneOf(choices ...string) values {
	return values{String, strings.Join(choices, " or "), func(text string) (string, bool) {
		return text, slices.Contains(choices, text)
	}}
}

func listOf(item values) values {
	return values{List, "a list of " + item.wanted, func(text string) (string, bool) {
		items := itemsOf(text)
		for _, text := range items {
			if _, ok := item.parse(text); !ok {
				return "", false
			}
		}
		return strings.Join(items, ","), true
	}}
}

// itemsOf returns each item of a list once.
func itemsOf(list string) (items []string) {
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		if item != "" && !slices.Contains(items, item) {
			items = append(items, item)
		}
	}
	return items
}

// or allows one more value.
func (v values) or(special string) values {
	return values{v.of, v.wanted + ", or " + special, func(text string) (string, bool) {
		if text == special {
			return text, true
		}
		return v.parse(text)
	}}
}
