package manual

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// rewrite replaces what stands between "<!-- measured: NAME -->" and "<!-- end -->", for each table, the chart and the machine.
func rewrite(page string, tables []table, measured map[string][]runner.Row, machine string) (string, error) {
	blocks := map[string]string{"machine": "The machine was " + machine + ".\n", "chart": chart(tables, measured)}
	for _, t := range tables {
		for _, c := range t.columns {
			if !slices.ContainsFunc(measured[t.name], func(r runner.Row) bool { return r.System == c.system }) {
				return "", fmt.Errorf("the table %s has no figure for %s; is it installed?", t.name, c.system)
			}
		}
		blocks[t.name] = t.markdown(measured[t.name])
	}
	for name, block := range blocks {
		begin, end := "<!-- measured: "+name+" -->\n", "<!-- end -->"
		before, rest, _ := strings.Cut(page, begin)
		_, after, ok := strings.Cut(rest, end)
		if !ok {
			return "", fmt.Errorf("there is no place for %s", name)
		}
		page = before + begin + "\n" + block + "\n" + end + after
	}
	return page, nil
}

func (t table) markdown(rows []runner.Row) string {
	head := []string{"`" + t.command + "`", "case"}
	for _, c := range t.columns {
		head = append(head, c.title)
	}
	text := markdownRow(head) + strings.Repeat("|---", len(head)) + "|\n"
	for _, l := range t.lines {
		cells, delays := []string{l.title, "`" + l.name + "`"}, []string{l.delays, ""}
		own, _ := find(rows, l, t.columns[0])
		for i, c := range t.columns {
			cell, delay := "", ""
			r, ok := find(rows, l, c)
			if ok {
				cell = number(r.Value, 3) + unit(r.Unit)
			}
			if ok && i > 0 && strings.HasSuffix(cell, "/s") {
				cell += " (" + number(own.Value/r.Value, 2) + ")"
			}
			if r.P50 != nil && r.P99 != nil {
				delay = number(*r.P50, 2) + " and " + number(*r.P99, 2) + " ms"
			}
			cells, delays = append(cells, cell), append(delays, delay)
		}
		if text += markdownRow(cells); l.delays != "" {
			text += markdownRow(delays)
		}
	}
	return text
}

func markdownRow(cells []string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

func find(rows []runner.Row, l line, c column) (runner.Row, bool) {
	if i := slices.IndexFunc(rows, func(r runner.Row) bool { return r.Case == l.name && r.System == c.system }); i >= 0 {
		return rows[i], true
	}
	return runner.Row{}, false
}

// chart has a bar for each line that asks for one, with our rate as a multiple of the first peer's.
func chart(tables []table, measured map[string][]runner.Row) string {
	var names, ratios []string
	highest := 1.0
	for _, t := range tables {
		for _, l := range t.lines {
			own, _ := find(measured[t.name], l, t.columns[0])
			if peer, ok := find(measured[t.name], l, t.columns[1]); ok && l.bar != "" {
				names, ratios = append(names, strconv.Quote(l.bar+", "+t.columns[1].title)), append(ratios, number(own.Value/peer.Value, 2))
				highest = max(highest, own.Value/peer.Value)
			}
		}
	}
	return fmt.Sprintf("```mermaid\nxychart-beta horizontal\n    x-axis [%s]\n    y-axis \"our rate, as a multiple of theirs\" 0 --> %.0f\n    bar [%s]\n```\n",
		strings.Join(names, ", "), math.Ceil(highest), strings.Join(ratios, ", "))
}

// number rounds to significant digits, and separates thousands.
func number(v float64, digits int) string {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'g', digits, 64), 64)
	text := strconv.FormatFloat(rounded, 'f', -1, 64)
	for i := len(text) - 3; rounded >= 1000 && i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

func unit(name string) string {
	switch name {
	case "1/s", "per second":
		return "/s"
	case "count", "B/node-s", "1/node-s", "ms/node-s": // the line's title says it
		return ""
	}
	return " " + name
}
