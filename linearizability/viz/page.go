package viz

import (
	"cmp"
	"fmt"
	"html"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/highwater-log/highwater/linearizability/model"
)

// head and foot enclose the diagrams. The page loads no external resources.
const (
	head = `<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8"><title>%s</title>
<style>
body { font: 15px/1.4 sans-serif; margin: 1em 2em; }
summary { cursor: pointer; padding: .3em 0; }
iframe { width: 100%%; height: 36em; border: 1px solid #999; }
.illegal { color: #b00020; font-weight: bold; } .unknown { color: #8a5a00; }
</style></head><body>
<h1>%s</h1>
<p>%d window(s) searched, %d illegal, %d undecided. Each is an offset range of one log; time runs to the right.</p>
`
	foot = "</body></html>\n"
)

// Write renders windows as one page: illegal ones first, then undecided ones. timeout limits the search for each
// diagram.
func Write(w io.Writer, title string, windows []model.Window, timeout time.Duration) error {
	ordered := slices.Clone(windows)
	slices.SortStableFunc(ordered, func(a, b model.Window) int { return cmp.Compare(displayRank(&a), displayRank(&b)) })
	illegal, unknown := 0, 0
	for i := range ordered {
		switch ordered[i].Verdict {
		case model.Illegal:
			illegal++
		case model.Unknown:
			unknown++
		}
	}
	name := html.EscapeString(title)
	if _, err := fmt.Fprintf(w, head, name, name, len(ordered), illegal, unknown); err != nil {
		return err
	}
	for i := range ordered {
		if err := writeWindow(w, &ordered[i], i == 0, timeout); err != nil {
			return err
		}
	}
	_, err := io.WriteString(w, foot)
	return err
}

// displayRank returns the sort key of a window.
func displayRank(w *model.Window) int {
	switch w.Verdict {
	case model.Illegal:
		return 0
	case model.Unknown:
		return 1
	}
	return 2
}

// writeWindow writes a collapsible section, which is expanded if the window is first or illegal.
func writeWindow(w io.Writer, win *model.Window, first bool, timeout time.Duration) error {
	open := ""
	if first || win.Verdict == model.Illegal {
		open = " open"
	}
	line := fmt.Sprintf("%s-%d [%d, %d): %d operations", win.Topic, win.Partition, win.From, win.To, win.Ops)
	if _, err := fmt.Fprintf(w, "<details%s><summary>%s, <span class=%q>%s</span></summary>\n", open,
		html.EscapeString(line), win.Verdict, win.Verdict); err != nil {
		return err
	}
	body := "<p>Nothing was searched: an append was acknowledged at an offset beyond the end of the final log.</p>"
	if spec, ops := win.Search(); len(ops) > 0 {
		picture, err := renderWindow(spec, ops, timeout)
		if err != nil {
			return err
		}
		body = `<iframe loading="lazy" srcdoc="` + html.EscapeString(picture) + `"></iframe>`
	} else if win.Verdict == model.Legal {
		body = "<p>This window has no operations.</p>"
	}
	_, err := io.WriteString(w, body+"\n</details>\n")
	return err
}

// renderWindow returns porcupine's HTML visualization of one window.
func renderWindow(spec porcupine.Model, ops []porcupine.Operation, timeout time.Duration) (string, error) {
	assignRows(ops)
	_, info := porcupine.CheckOperationsVerbose(spec, ops, timeout)
	var page strings.Builder
	if err := porcupine.Visualize(spec, info, &page); err != nil {
		return "", fmt.Errorf("render window: %w", err)
	}
	return page.String(), nil
}

// assignRows packs operations into the fewest rows without overlap. Porcupine draws one row per client ID; the real
// IDs cannot be used, because a client's calls may overlap.
func assignRows(ops []porcupine.Operation) {
	slices.SortStableFunc(ops, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
	var ends []int64
	for i := range ops {
		line := slices.IndexFunc(ends, func(end int64) bool { return end < ops[i].Call })
		if line < 0 {
			line = len(ends)
			ends = append(ends, 0)
		}
		ends[line] = ops[i].Return
		ops[i].ClientId = line
	}
}
