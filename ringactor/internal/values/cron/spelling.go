package cron

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// cronFields are the five fields of an expression, with the number of values that each can have.
var cronFields = [...]struct {
	name   string
	values int
}{{"minute", 60}, {"hour", 24}, {"day", 31}, {"month", 12}, {"weekday", 7}}

var weekdays = []string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}

// withSundayAsZero rewrites the weekday 7, and the ranges that end with it, because the library knows only 0 to 6.
// It leaves invalid parts for the library to refuse.
func withSundayAsZero(fields []string) []string {
	last := len(fields) - 1
	if len(fields) < len(cronFields) || !strings.Contains(fields[last], "7") {
		return fields
	}
	var days []string
	for part := range strings.SplitSeq(fields[last], ",") {
		first, step := rangeToSeven(part)
		if first < 0 || first > 7 || step < 1 {
			days = append(days, part)
			continue
		}
		for day := first; day <= 7; day += min(step, 8) {
			days = append(days, strconv.Itoa(day%7))
		}
	}
	return append(slices.Clip(fields[:last]), strings.Join(days, ","))
}

// rangeToSeven parses a range of weekdays that ends with 7, such as "7", "5-7" or "MON-7/2". For other texts, first is
// negative or step is 0.
func rangeToSeven(part string) (first, step int) {
	span, stepText, hasStep := strings.Cut(part, "/")
	from, isRange := strings.CutSuffix(span, "-7")
	if !isRange && span != "7" {
		return -1, 0
	}
	first, err := strconv.Atoi(from)
	if err != nil {
		first = slices.Index(weekdays, strings.ToLower(from))
	}
	if !hasStep {
		return first, 1
	}
	step, _ = strconv.Atoi(stepText)
	return first, step
}

// Warning returns a warning if a valid cron expression has a step that exceeds its field's range, and "" otherwise.
// A step starts again with each hour, day or month, so "*/90" in the minutes means every hour.
func Warning(expression string) string {
	fields := strings.Fields(expression)
	if len(fields) < len(cronFields) {
		return ""
	}
	for i, field := range fields[len(fields)-len(cronFields):] {
		for part := range strings.SplitSeq(field, ",") {
			_, text, _ := strings.Cut(part, "/")
			if step, _ := strconv.Atoi(text); step > cronFields[i].values {
				return fmt.Sprintf("%s matches only its first %s, because the field has %d values: use an interval instead", part, cronFields[i].name, cronFields[i].values)
			}
		}
	}
	return ""
}
