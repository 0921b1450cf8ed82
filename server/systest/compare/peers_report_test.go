package compare

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// peerResult holds the short runs, or the long run, of one load on one system.
type peerResult struct {
	Load    string    `json:"load"`
	System  string    `json:"system"`
	Long    float64   `json:"long_window_s,omitempty"`
	Runs    []float64 `json:"runs"`           // in the load's unit
	PeakRSS int64     `json:"rss_peak_bytes"` // of the largest broker
}

func (r peerResult) median() float64 {
	runs := slices.Sorted(slices.Values(r.Runs))
	return (runs[(len(runs)-1)/2] + runs[len(runs)/2]) / 2
}

func (r peerResult) String() string {
	if r.median() < 100 {
		return fmt.Sprintf("%.1f", r.median())
	}
	return fmt.Sprintf("%.0f", r.median())
}

// peerResults is indexed by peerKey.
type peerResults map[string]peerResult

func peerKey(load, system string, long bool) string {
	if long {
		return load + "/" + system + "/long"
	}
	return load + "/" + system
}

var systemStyles = map[string]struct{ title, color string }{
	systemHighwater:  {"Highwater", "#0b6bcb"},
	systemBaseline:   {"Baseline", "#9cc3ec"},
	systemKafka:      {"Kafka", "#666666"},
	systemKafkaFlush: {"Kafka, flushing", "#b0b0b0"},
}

func (rs peerResults) add(r peerResult) {
	key := peerKey(r.Load, r.System, r.Long > 0)
	rs[key] = r
	fmt.Printf("%s: %.1f, peak %d MiB\n", key, r.Runs, r.PeakRSS>>20)
}

// row returns the results of a load in the order of allSystems.
func (rs peerResults) row(l peerLoad, long bool) (row []peerResult) {
	for _, system := range allSystems {
		if r, ok := rs[peerKey(l.name, system, long)]; ok {
			row = append(row, r)
		}
	}
	return row
}

func readPeerResults(t *testing.T, dir string) peerResults {
	rs := peerResults{}
	text, err := os.ReadFile(filepath.Join(dir, "peers.json"))
	if errors.Is(err, fs.ErrNotExist) {
		err = os.MkdirAll(dir, 0o755)
	} else if err == nil {
		err = json.Unmarshal(text, &rs)
	}
	if err != nil {
		t.Fatalf("-out %s: %v", dir, err)
	}
	return rs
}

func (rs peerResults) write(t *testing.T, dir string) {
	text, err := json.MarshalIndent(rs, "", "  ")
	for ext, content := range map[string]string{"json": string(text), "md": rs.table(), "svg": rs.chart()} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, "peers."+ext), []byte(content), 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// table returns Markdown. The figure of another system is followed by Highwater's figure divided by it.
func (rs peerResults) table() string {
	var b strings.Builder
	var systems []string
	b.WriteString("| Load | RF | Runs |")
	for _, system := range allSystems {
		for _, r := range rs {
			if r.System == system {
				systems = append(systems, system)
				fmt.Fprintf(&b, " %s |", systemStyles[system].title)
				break
			}
		}
	}
	fmt.Fprintf(&b, " Peak RSS, MiB |\n|---|--:|---|%s\n", strings.Repeat("--:|", len(systems)+1))
	for _, l := range peerLoads {
		for _, long := range []bool{false, true} {
			if row := rs.row(l, long); len(row) > 0 {
				b.WriteString(tableRow(l, systems, row))
			}
		}
	}
	return b.String()
}

func tableRow(l peerLoad, systems []string, row []peerResult) string {
	runs := fmt.Sprintf("median of %d", len(row[0].Runs))
	if row[0].Long > 0 {
		runs = fmt.Sprintf("one of %g s", row[0].Long)
	}
	cells, memory := slices.Repeat([]string{"-"}, len(systems)), slices.Repeat([]string{"-"}, len(systems))
	for i, r := range row {
		at := slices.Index(systems, r.System)
		cells[at], memory[at] = r.String(), fmt.Sprint(r.PeakRSS>>20)
		if i > 0 && row[0].System == systemHighwater {
			cells[at] += fmt.Sprintf(" (%.2fx)", row[0].median()/r.median())
		}
	}
	return fmt.Sprintf("| %s, %s | %d | %s | %s | %s |\n", l.title, l.unit(), l.nodes, runs,
		strings.Join(cells, " | "), strings.Join(memory, " / "))
}

// chart returns an SVG bar chart of the medians. Each load has its own scale.
func (rs peerResults) chart() string {
	const left, longest, line = 120, 440, 18
	var b strings.Builder
	y := 0
	for _, l := range peerLoads {
		row, most, better := rs.row(l, false), 0.0, "higher"
		for _, r := range row {
			most = max(most, r.median())
		}
		if most == 0 {
			continue
		}
		if l.isLatency() {
			better = "lower"
		}
		y += line + 10
		fmt.Fprintf(&b, "<text x='10' y='%d'><tspan font-weight='bold'>%s, RF %d</tspan> (%s is better)</text>\n",
			y, l.title, l.nodes, better)
		for _, r := range row {
			y += line
			style, width := systemStyles[r.System], int(longest*r.median()/most)+1
			fmt.Fprintf(&b, "<text x='10' y='%d'>%s</text><rect x='%d' y='%d' width='%d' height='14' fill='%s'/>"+
				"<text x='%d' y='%d'>%s %s</text>\n",
				y, style.title, left, y-12, width, style.color, left+width+6, y, r, l.unit())
		}
	}
	return fmt.Sprintf("<svg xmlns='http://www.w3.org/2000/svg' width='660' height='%d' font-family='sans-serif' "+
		"font-size='13'>\n<rect width='100%%' height='100%%' fill='white'/>\n%s</svg>\n", y+line, b.String())
}
