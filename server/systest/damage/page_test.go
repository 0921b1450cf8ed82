package damage

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/device"
)

const page = "../../../docs/operating/damage.md"

const preface = `# Damage: what becomes of each harm to the files of a broker

Made by ` + "`make damage`" + ` with the real binary (` + "`server/systest/damage`" + `). For each row a broker took records from real clients, was killed
(` + "`kill -9`" + `) or stopped cleanly, and one thing in its data directory was harmed. Then it was started, every acknowledged record was asked
for, new ones were sent, and all of that was asked for again after a kill and another start.

| verdict | meaning |
|---|---|
| harmless | every acknowledged record is served |
| named | some are not: whoever asks gets KAFKA_STORAGE_ERROR, and the log of the broker says which and why. Everything else is served |
| refused | the broker does not start, says why and what to do, and has changed nothing |
| beyond one node | acknowledged records are missing without a word, and nothing that this broker has could tell it: only a replica elsewhere could |
| WRONG | anything else. Each such row says why it is open |

*log verify* is what the offline verifier says of the directory before a broker starts on it. Numbers in what the broker says are
written as n.

A block that is unreadable gives I/O errors until something is written there: its directory lies on ext4, on a device that does so
(` + "`server/systest/harness/device`" + `).

`

// readPage are the verdicts of the page, by the names of their rows.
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
		workers := strings.Split(line, " | ")
		if len(workers) == 6 && file != "" {
			harm, after := strings.TrimPrefix(workers[0], "| "), workers[1]
			v, _, _ := strings.Cut(strings.TrimSuffix(workers[5], " |"), ":")
			known[(&row{file: file, harm: harm, after: after}).name()] = verdict(v)
		}
	}
	return known
}

// writePage writes the rows that were made, each file under a heading of its own.
func writePage(t *testing.T, rows []row, results []*result) {
	t.Helper()
	var files []string
	lines, counts := map[string][]string{}, map[verdict]int{}
	for i := range rows {
		r, got := &rows[i], results[i]
		if got == nil {
			continue
		}
		if lines[r.file] == nil {
			files = append(files, r.file)
		}
		v := string(got.verdict)
		if counts[got.verdict]++; got.verdict == wrong {
			v += ": " + r.open
		}
		lines[r.file] = append(lines[r.file], fmt.Sprintf("| %s | %s | %s | %s | %s | %s |\n",
			r.harm, r.after, got.verify, got.told, got.clients, v))
	}
	var b strings.Builder
	b.WriteString(preface)
	fmt.Fprintf(&b, "%d rows: %d harmless, %d named, %d refused, %d beyond one node, %d WRONG.\n",
		counts[harmless]+counts[named]+counts[refused]+counts[beyond]+counts[wrong],
		counts[harmless], counts[named], counts[refused], counts[beyond], counts[wrong])
	if reason := device.Missing("ext4"); reason != "" {
		fmt.Fprintf(&b, "\nThe rows \"%s\" are not here, because they could not be made: %s.\n", unreadable, reason)
	}
	for _, file := range files {
		fmt.Fprintf(&b, "\n## %s\n\n| harm | after | log verify | the broker says | clients get | verdict |\n|---|---|---|---|---|---|\n%s",
			file, strings.Join(lines[file], ""))
	}
	if err := os.WriteFile(page, []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}
