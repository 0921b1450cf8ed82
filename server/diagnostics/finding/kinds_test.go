package finding

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
)

const root = "../../../"

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// checkSection compares the text between two markers of a file with want. An empty end stands for the end of the file.
func checkSection(t *testing.T, path, start, end, want string) {
	t.Helper()
	before, rest, found := strings.Cut(read(t, root+path), start)
	after := ""
	if end != "" && found {
		_, after, found = strings.Cut(rest, end)
	}
	if !found {
		t.Fatalf("%s lacks the markers %q and %q", path, start, end)
	}
	golden.File(t, root+path, before+start+want+end+after)
}

func TestKinds_AreComplete(t *testing.T) {
	for _, k := range All() {
		if Lookup(k.ID) != k {
			t.Errorf("%s is declared twice", k.ID)
		}
		if k.Meaning == "" || !strings.HasSuffix(k.Remedy, ".") {
			t.Errorf("%s: got the meaning %q and the remedy %q, want a clause and a sentence",
				k.ID, k.Meaning, k.Remedy)
		}
		if k.Blocks != BlocksNothing && (k.Scope != ScopeBroker || k.Warning) {
			t.Errorf("%s blocks a rollout, which only a broker's finding can do", k.ID)
		}
	}
}

func TestAlerts_AreShipped(t *testing.T) {
	var rules strings.Builder
	for _, k := range All() {
		a, ok := k.Alert()
		if !ok {
			continue
		}
		severity := "warning"
		if a.Critical {
			severity = "critical"
		}
		fmt.Fprintf(&rules, "      - alert: %s\n        expr: '%s'\n        for: %s\n        labels: {severity: %s}\n"+
			"        annotations:\n          summary: %q\n          description: %q\n          finding: %s\n",
			a.Name, a.Expr, a.For, severity, a.Summary, k.Remedy, k.ID)
	}
	checkSection(t, "docs/deploy/monitoring/alerts.yml", "  - name: highwater-findings\n    rules:\n", "",
		rules.String())
}

// server/metrics generates the table of metrics.md from the metrics that a broker has.
func TestAlerts_HaveUniqueNamesAndReadDocumentedMetrics(t *testing.T) {
	rules, page := read(t, root+"docs/deploy/monitoring/alerts.yml"), read(t, root+"docs/reference/metrics.md")
	for _, name := range regexp.MustCompile(`highwater_\w+`).FindAllString(rules, -1) {
		if !strings.Contains(page, "\n| `"+strings.TrimSuffix(name, "_bucket")+"` |") {
			t.Errorf("a rule reads %s, which is no documented metric", name)
		}
	}
	rules += read(t, root+"docs/deploy/monitoring/canary-alerts.yml")
	for _, line := range regexp.MustCompile(`alert: \w+\n`).FindAllString(rules, -1) {
		if n := strings.Count(rules, line); n != 1 {
			t.Errorf("got %d rules with %q, want one", n, line)
		}
	}
}

func TestKinds_AreDocumented(t *testing.T) {
	for section, isWarning := range map[string]bool{"Finding": false, "Warning": true} {
		table := "| " + section + " | Meaning | Remedy | Alert |\n|---|---|---|---|\n"
		for _, k := range All() {
			if k.Warning != isWarning || k.Scope == ScopeRestart {
				continue
			}
			id, alert := "`"+k.ID+"`", ""
			if k.Page != "" {
				id = fmt.Sprintf("[%s](%s)", id, filepath.Join("../operating", k.Page))
			}
			if a, ok := k.Alert(); ok {
				alert = "`" + a.Name + "`"
			}
			table += fmt.Sprintf("| %s | %s%s | %s | %s |\n", id, strings.ToUpper(k.Meaning[:1]), k.Meaning[1:],
				k.Remedy, alert)
		}
		start := "<!-- " + section + "s: generated from server/diagnostics/finding -->\n\n"
		checkSection(t, "docs/reference/findings.md", start, "\n<!-- end -->", table)
	}
}

// A finding that bypassed the declarations would have no alert. So would one of ScopeCluster that a broker reports.
func TestKinds_AreUsedAsDeclared(t *testing.T) {
	sources := func(dir string) (text string) {
		paths, _ := filepath.Glob(root + dir + "/*.go") // The pattern is valid.
		for _, path := range paths {
			if !strings.HasSuffix(path, "_test.go") {
				text += read(t, path)
			}
		}
		return text
	}
	admin, node := sources("server/admin"), sources("server/node")
	if literals := regexp.MustCompile(`[^\w\]]Finding\{.*`).FindAllString(admin, -1); len(literals) != 2 {
		t.Errorf("server/admin has the literals %q, want only those of newFinding and findingsOf", literals)
	}
	if strings.Contains(admin+node, "finding.Kind{") {
		t.Error("a kind is declared outside this package")
	}
	declarations := regexp.MustCompile(`(\w+) = declare\(Kind\{\s+ID: +"(.*?)"`)
	for _, m := range declarations.FindAllStringSubmatch(read(t, "kinds.go"), -1) {
		use, kind := regexp.MustCompile(`finding\.`+m[1]+`[,)\n]`), Lookup(m[2])
		inNode := use.MatchString(node)
		if inNode != (kind.Scope == ScopeBroker) || !inNode && !use.MatchString(admin) {
			t.Errorf("%s has scope %d; reported by server/node: %t, by server/admin: %t", kind.ID, kind.Scope, inNode,
				use.MatchString(admin))
		}
	}
}
