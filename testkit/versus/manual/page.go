package manual

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// rewrite replaces what stands between "<!-- measured: NAME -->" and "<!-- end -->", for each measured table and the chart.
// It names the machine only if all tables were measured.
func rewrite(page string, tables []table, measured map[string][]runner.Row, machine string) (string, error) {
	blocks := map[string]string{"machine": "The machine was " + machine + ".\n", "chart": chart(tables, measured, barsOf(page))}
	for _, t := range tables {
		if _, ok := measured[t.name]; !ok {
			delete(blocks, "machine")
			continue
		}
		for _, c := range t.columns {
			if c != dragonboat && !slices.ContainsFunc(measured[t.name], func(r runner.Row) bool { return r.System == c.system }) {
				return "", fmt.Errorf("the table %s has no figure for %s; is it installed?", t.name, c.system)
			}
		}
		blocks[t.name] = t.markdown(measured[t.name]) + t.costs(measured[t.name])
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
		cells, delays, syncs := []string{l.title, "`" + l.name + "`"}, []string{l.delays, ""}, []string{l.syncs, ""}
		own, _ := find(rows, l, t.columns[0])
		for i, c := range t.columns {
			cell, delay, synced := "", "", ""
			r, ok := find(rows, l, c)
			if ok {
				cell = figure(r)
			}
			if ok && i > 0 && c != withTCP && strings.HasSuffix(cell, "/s") {
				ratios := number(own.Value/r.Value, 2)
				if tcp, ok := find(rows, l, withTCP); ok {
					ratios += "; " + number(tcp.Value/r.Value, 2)
				}
				cell += " (" + ratios + ")"
			}
			if r.P50 != nil && r.P99 != nil {
				delay = number(*r.P50, 2) + " and " + number(*r.P99, 2) + " ms"
			}
			if r.Syncs > 0 {
				synced = number(r.Syncs, 3)
			}
			cells, delays, syncs = append(cells, cell), append(delays, delay), append(syncs, synced)
		}
		if text += markdownRow(cells); l.delays != "" {
			text += markdownRow(delays)
		}
		if l.syncs != "" && own.Syncs > 0 {
			text += markdownRow(syncs)
		}
	}
	return text
}

// costs returns a second table with what the servers have used, or nothing if the suite doesn't report that.
func (t table) costs(rows []runner.Row) string {
	body := ""
	for _, l := range t.lines {
		if own, _ := find(rows, l, t.columns[0]); own.ServerCPU == 0 {
			continue
		}
		cells := []string{"`" + l.name + "`"}
		for _, c := range t.columns {
			cell := ""
			if r, ok := find(rows, l, c); ok {
				cell = number(r.ServerCPU/1000, 2) + " ms, " + number(r.OwnMB, 2) + " MB"
			}
			cells = append(cells, cell)
		}
		body += markdownRow(cells)
	}
	if body == "" {
		return ""
	}
	head := []string{"CPU time and memory"}
	for _, c := range t.columns {
		head = append(head, c.title)
	}
	return "\n" + markdownRow(head) + strings.Repeat("|---", len(head)) + "|\n" + body
}

func markdownRow(cells []string) string { return "| " + strings.Join(cells, " | ") + " |\n" }

func find(rows []runner.Row, l line, c column) (runner.Row, bool) {
	if i := slices.IndexFunc(rows, func(r runner.Row) bool { return r.Case == l.name && r.System == c.system }); i >= 0 {
		return rows[i], true
	}
	return runner.Row{}, false
}

var chartPattern = regexp.MustCompile(`x-axis \["(.*)"\]\n.*\n *bar \[(.*)\]`)

// barsOf returns the bars of a page's chart by their names.
func barsOf(page string) map[string]float64 {
	match := chartPattern.FindStringSubmatch(page)
	if match == nil {
		return nil
	}
	bars := map[string]float64{}
	names, ratios := strings.Split(match[1], `", "`), strings.Split(match[2], ", ")
	for i := range min(len(names), len(ratios)) {
		if ratio, err := strconv.ParseFloat(ratios[i], 64); err == nil {
			bars[names[i]] = ratio
		}
	}
	return bars
}

// chart has the bars that the lines ask for, with our rate as a multiple of a peer's. A line that
// wasn't measured keeps its old bar.
func chart(tables []table, measured map[string][]runner.Row, old map[string]float64) string {
	var names, ratios []string
	highest := 1.0
	for _, t := range tables {
		for _, l := range t.lines {
			for _, c := range t.chartedPeers(l) {
				name := l.bar + ", " + c.title
				ratio := old[name]
				own, _ := find(measured[t.name], l, t.columns[0])
				if peer, ok := find(measured[t.name], l, c); ok {
					ratio = own.Value / peer.Value
				}
				if ratio > 0 {
					names, ratios = append(names, strconv.Quote(name)), append(ratios, number(ratio, 2))
					highest = max(highest, round(ratio, 2)) // as a later run reads it from the page
				}
			}
		}
	}
	return fmt.Sprintf("```mermaid\nxychart-beta horizontal\n    x-axis [%s]\n    y-axis \"our rate, as a multiple of theirs\" 0 --> %.0f\n    bar [%s]\n```\n",
		strings.Join(names, ", "), math.Ceil(highest), strings.Join(ratios, ", "))
}

// chartedPeers returns the peers against which a line has a bar.
func (t table) chartedPeers(l line) []column {
	switch {
	case l.bar == "":
		return nil
	case l.against != nil:
		return l.against
	}
	if t.columns[1] == withTCP {
		return t.columns[2:3]
	}
	return t.columns[1:2]
}

// round keeps a number of significant digits.
func round(v float64, digits int) float64 {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(v, 'g', digits, 64), 64)
	return rounded
}

// number rounds to significant digits, and separates thousands.
func number(v float64, digits int) string {
	rounded := round(v, digits)
	text := strconv.FormatFloat(rounded, 'f', -1, 64)
	for i := len(text) - 3; rounded >= 1000 && i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// figure doesn't round a count of things.
func figure(r runner.Row) string {
	if r.Unit == "count" && r.Value == math.Trunc(r.Value) {
		return number(r.Value, 15)
	}
	return number(r.Value, 3) + unit(r.Unit)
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
