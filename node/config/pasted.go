package config

import (
	"fmt"
	"strings"
)

// pasteFault names what copying from a page or an editor has left in a line, or returns "".
func pasteFault(line string) string {
	text := strings.TrimLeft(line, " \t")
	indent := line[:len(line)-len(text)]
	text, _, _ = strings.Cut(text, "#")
	unquoted, _, _ := strings.Cut(strings.ReplaceAll(text, "'", `"`), `"`)
	switch {
	case strings.HasPrefix(text, "```"), strings.HasPrefix(text, "~~~"):
		return "is a Markdown fence: remove it"
	case strings.ContainsAny(unquoted, "\u00a0\u2007\u202f"):
		return "contains a no-break space: replace it with an ordinary space"
	case strings.Contains(indent, "\t") && strings.TrimSpace(text) != "":
		return "is indented with a tab: use spaces"
	}
	return ""
}

// explainPaste adds the cause to the file's first fault, if that may be a pasted character. The parser may stumble
// some lines away from such a character, or take it for a part of a key.
func (p *parser) explainPaste() {
	if len(p.faults) == 0 || p.faults[0].at == afterFile {
		return
	}
	for i, line := range p.lines {
		if cause := pasteFault(line); cause != "" {
			p.faults[0].Message += fmt.Sprintf("; line %d %s", i+1, cause)
			return
		}
	}
}
