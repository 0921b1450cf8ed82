package damage

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/device"
)

const page = "../../../docs/reference/damage.md"

// damageSeparator joins the kinds of damage that share a line of the page, because they have the same outcome.
const damageSeparator = "; "

const preface = `# How a broker handles damaged files

Look up what a single broker does about a damaged file; [Disks](../operating/disks.md) has the remedies. In each case, a
real broker was killed or stopped cleanly, one part of its data directory was damaged, and every acknowledged record was
read after a restart. ` + "`make system SUITE=damage ARGS=-update`" + ` generates this page.

| verdict | meaning |
|---|---|
| harmless | every acknowledged record is served |
| reported | clients get KAFKA_STORAGE_ERROR for the affected data, and the broker logs the cause; the rest is served |
| refused | the broker refuses to start, prints the cause and the remedy, and changes nothing |
| undetectable | acknowledged records are silently missing; only a replica on another broker could detect that |
| WRONG | anything else; the row describes the known issue |

The *log verify* column is the result of the offline verifier before the restart. Numbers in broker messages are
replaced by n.

An unreadable block returns I/O errors until it is overwritten. These rows run on ext4 on a fault-injecting device
(` + "`server/systest/harness/device`" + `).

`

// readPage returns the documented verdicts by row name.
func readPage(t *testing.T) map[string]verdict {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil && !*update {
		t.Fatal(err)
	}
	known, file := map[string]verdict{}, ""
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if heading, ok := strings.CutPrefix(line, "## "); ok {
			file = heading
		}
		cells := strings.Split(line, " | ")
		if len(cells) == 6 && file != "" {
			v, _, _ := strings.Cut(strings.TrimSuffix(cells[5], " |"), ":")
			for damage := range strings.SplitSeq(strings.TrimPrefix(cells[0], "| "), damageSeparator) {
				known[(&row{file: file, damage: damage, after: cells[1]}).name()] = verdict(v)
			}
		}
	}
	return known
}

// writePage generates the page from the rows that ran, with one section per file.
func writePage(t *testing.T, rows []row, results []*result) {
	t.Helper()
	var files []string
	type line struct{ file, outcome string }
	lines, damages, counts := map[string][]line{}, map[line][]string{}, map[verdict]int{}
	for i := range rows {
		r, got := &rows[i], results[i]
		if got == nil {
			continue
		}
		if lines[r.file] == nil {
			files = append(files, r.file)
		}
		v := string(got.verdict)
		counts[got.verdict]++
		if got.verdict == wrong {
			v += ": " + r.knownIssue
		}
		l := line{r.file, fmt.Sprintf("%s | %s | %s | %s | %s", r.after, got.verify, got.message, got.clients, v)}
		if damages[l] == nil {
			lines[r.file] = append(lines[r.file], l)
		}
		damages[l] = append(damages[l], r.damage)
	}
	var b strings.Builder
	b.WriteString(preface)
	fmt.Fprintf(&b, "%d cases: %d harmless, %d reported, %d refused, %d undetectable, %d WRONG.\n",
		counts[harmless]+counts[reported]+counts[refused]+counts[undetectable]+counts[wrong],
		counts[harmless], counts[reported], counts[refused], counts[undetectable], counts[wrong])
	if reason := device.SkipReason("ext4"); reason != "" {
		fmt.Fprintf(&b, "\nThe \"%s\" rows were skipped: %s.\n", unreadable, reason)
	}
	for _, file := range files {
		fmt.Fprintf(&b, "\n## %s\n\n| damage | after | log verify | broker message | clients get | verdict |\n"+
			"|---|---|---|---|---|---|\n", file)
		for _, l := range lines[file] {
			fmt.Fprintf(&b, "| %s | %s |\n", strings.Join(damages[l], damageSeparator), l.outcome)
		}
	}
	if err := os.WriteFile(page, []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}
