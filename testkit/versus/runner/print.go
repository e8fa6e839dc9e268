package runner

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
)

// printer writes rows in one of the two forms.
type printer interface {
	rows(s Suite, c Case, rows []Row) error
}

// jsonPrinter writes one object a line; spreads, ratios and limits go to notes, for people.
type jsonPrinter struct{ out, notes io.Writer }

func (p jsonPrinter) rows(s Suite, c Case, rows []Row) error {
	encoder := json.NewEncoder(p.out)
	for _, r := range rows {
		if err := encoder.Encode(r); err != nil {
			return err
		}
		if r.Low < r.High {
			_, _ = fmt.Fprintf(p.notes, "%s: %s: %s %s, with rounds from %s to %s\n", c.Name, r.System, short(r.Value), r.Unit, short(r.Low), short(r.High))
		}
	}
	for _, verdict := range verdicts(s, c, rows) {
		if _, err := fmt.Fprintln(p.notes, c.Name+":", verdict); err != nil {
			return err
		}
	}
	return nil
}

// tablePrinter writes a table for each case.
type tablePrinter struct{ out io.Writer }

func (p tablePrinter) rows(s Suite, c Case, rows []Row) error {
	ours := []string{s.Systems[0].Name}
	if _, ok := find(rows, ours[0]+tcpSuffix); ok {
		ours = append(ours, ours[0]+tcpSuffix)
	}
	table := tabwriter.NewWriter(p.out, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintf(table, "%s\tsystem\t%s\tlowest\thighest\tp50 ms\tp99 ms\t%s ÷ it\t\n", c.Name, c.Unit, strings.Join(ours, " ÷ it\t"))
	for _, r := range rows {
		var ratios []string
		for _, name := range ours {
			ratio := "–"
			if own, ok := find(rows, name); ok && r.Value != 0 {
				ratio = short(own.Value / r.Value)
			}
			ratios = append(ratios, ratio)
		}
		_, _ = fmt.Fprintf(table, "\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t\n", r.System, short(r.Value), short(r.Low), short(r.High), optional(r.P50), optional(r.P99), strings.Join(ratios, "\t"))
	}
	if err := table.Flush(); err != nil {
		return err
	}
	for _, r := range rows {
		if r.CPU > 0 && c.Per != "" {
			_, _ = fmt.Fprintf(p.out, "  %s: %s ms of CPU time for each %s, in servers and clients\n", r.System, short(r.CPU/1000), c.Per)
		} else if r.CPU > 0 {
			_, _ = fmt.Fprintf(p.out, "  %s: %s µs of CPU time for each, in servers and clients\n", r.System, short(r.CPU))
		}
		if r.ServerCPU > 0 {
			_, _ = fmt.Fprintf(p.out, "  %s: %s ms of that in the servers, the largest of which has %s MB\n", r.System, short(r.ServerCPU/1000), short(r.OwnMB))
		}
		if r.Syncs > 0 {
			_, _ = fmt.Fprintf(p.out, "  %s: %s syncs of logs for 1,000 events, on all servers\n", r.System, short(r.Syncs))
		}
		if r.Distance != nil {
			_, _ = fmt.Fprintf(p.out, "  %s: %s\n", r.System, r.Distance)
		}
	}
	for _, verdict := range verdicts(s, c, rows) {
		_, _ = fmt.Fprintln(p.out, "  "+verdict)
	}
	_, err := fmt.Fprintln(p.out)
	return err
}

func find(rows []Row, system string) (Row, bool) {
	for _, r := range rows {
		if r.System == system {
			return r, true
		}
	}
	return Row{}, false
}

// verdicts says of each limit whether it was reached.
func verdicts(s Suite, c Case, rows []Row) []string {
	own, ok := find(rows, s.Systems[0].Name)
	if !ok {
		return nil
	}
	var out []string
	for _, limit := range c.Limits {
		value, what := own.Value, own.System
		if limit.Against != "" {
			other, ok := find(rows, limit.Against)
			if !ok || other.Value == 0 || limit.CPU && other.CPU == 0 {
				continue
			}
			value, what = own.Value/other.Value, own.System+" ÷ "+limit.Against
			if limit.CPU {
				value, what = own.CPU/other.CPU, "CPU time of "+what
			}
		}
		want, holds := "≥ "+short(limit.AtLeast), value >= limit.AtLeast
		if limit.AtMost != 0 {
			want, holds = "≤ "+short(limit.AtMost), value <= limit.AtMost
		}
		unit := ""
		if limit.Against == "" {
			unit = " " + c.Unit
		}
		out = append(out, fmt.Sprintf("%s: %s%s, wanted %s%s: %s", what, short(value), unit, want, unit, verdict(holds)))
	}
	return out
}

func verdict(holds bool) string {
	if holds {
		return "holds"
	}
	return "falls short"
}

func optional(v *float64) string {
	if v == nil {
		return "–"
	}
	return short(*v)
}

// short writes three digits that count, and whole numbers in full with their thousands apart.
func short(v float64) string {
	if v < 1000 && v > -1000 {
		return strconv.FormatFloat(v, 'g', 3, 64)
	}
	digits := strconv.FormatFloat(v, 'f', 0, 64)
	sign := ""
	if digits[0] == '-' {
		sign, digits = "-", digits[1:]
	}
	var b strings.Builder
	for i, d := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 {
			b.WriteByte(' ')
		}
		b.WriteRune(d)
	}
	return sign + b.String()
}
