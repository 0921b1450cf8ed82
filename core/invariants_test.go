package core_test

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/linearizability/property"
)

// Marks in an invariant's text that explain why it has no runtime check. The second names a property of the simulator.
const byConstruction = "(by construction)"

var checkedBy = regexp.MustCompile(` \(checked by ([a-z-]+)\)`)

// Paths relative to this package.
const (
	repository     = ".."
	invariantsPage = "../docs/reference/invariants.md"
	rulesPage      = "../docs/internals/rules.md"
)

// restating lists packages whose documentation repeats other packages' invariants instead of defining its own.
var restating = []string{"sim/disk"}

// invariant is a numbered invariant, parsed from package documentation.
type invariant struct {
	pkg       string
	number    string // for example J-1
	text      string
	checks    []string // files that call Violated with the number
	expensive bool     // every check is guarded by invariant.Expensive
	tests     []string // test files in the package that mention the number
}

// catalog holds all invariants in the repository and the errors found while collecting them.
type catalog struct {
	invariants []*invariant
	reporters  map[string][]string // files that report each property, by propertyKey
	checked    map[string]bool     // by propertyKey: a checker passes the property to Cluster.Count
	errors     []string
}

// TestInvariants verifies that every checked invariant is documented, that every documented one is checked, tested or
// marked, and that docs/reference/invariants.md is current. Run it with -update to regenerate the page.
func TestInvariants(t *testing.T) {
	b := loadCatalog(t)
	for _, l := range b.invariants {
		if l.tier() == "" {
			t.Errorf(
				"%s: invariant %s has no check, is not mentioned by a test in its package, and is not marked %s or %s",
				l.pkg, l.number, byConstruction, "(checked by PROPERTY)")
		}
		if p := l.property().Describe(); p.Name != "" && (p.Floor == 0 || p.Class == property.Prediction) {
			t.Errorf("%s: invariant %s is checked by %s, want a property that has a floor and is no prediction", l.pkg,
				l.number, p.Name)
		}
	}
	for _, p := range property.All() {
		if len(b.reporters[propertyKey(string(p.Name))]) == 0 {
			t.Errorf("no checker reports the property %s", p.Name)
		}
		if p.Floor == 0 && !b.checked[propertyKey(string(p.Name))] { // A strict sweep enforces a floor.
			t.Errorf("the property %s has no floor, and no checker passes it to Cluster.Count", p.Name)
		}
	}
	for _, e := range b.errors {
		t.Error(e)
	}
	page := b.page()
	golden.File(t, invariantsPage, page)
}

// Every design rule cited in a comment must be explained in docs/internals/rules.md.
func TestRules_AreDocumented(t *testing.T) {
	page, err := os.ReadFile(rulesPage)
	if err != nil {
		t.Fatal(err)
	}
	rule := regexp.MustCompile(`\b(?:WAL|REPL|DISK)[0-9]{1,2}\b`)
	missing := map[string]string{}
	eachFile(t, func(path string, f *ast.File) {
		for _, group := range f.Comments {
			for _, number := range rule.FindAllString(group.Text(), -1) {
				if !strings.Contains(string(page), "| "+number+" |") {
					missing[number] = path
				}
			}
		}
	})
	for _, number := range slices.Sorted(maps.Keys(missing)) {
		t.Errorf("%s cites rule %s, which docs/internals/rules.md does not have", missing[number], number)
	}
}

func loadCatalog(t *testing.T) *catalog {
	t.Helper()
	b := &catalog{reporters: map[string][]string{}, checked: map[string]bool{}}
	eachFile(t, func(path string, f *ast.File) {
		pkg := filepath.ToSlash(filepath.Dir(path))
		if f.Doc != nil && !strings.HasSuffix(path, "_test.go") && !slices.Contains(restating, pkg) {
			b.parseDoc(pkg, f.Doc)
		}
	})
	slices.SortStableFunc(b.invariants, func(x, y *invariant) int { return cmp.Compare(x.pkg, y.pkg) })
	b.checkUnique()
	eachFile(t, func(path string, f *ast.File) {
		if strings.HasSuffix(path, "_test.go") {
			b.findTests(path, f)
		} else {
			b.findChecks(path, f)
			b.findReporters(path, f)
		}
	})
	return b
}

// eachFile visits every Go file of the repository, in the order of their paths.
func eachFile(t *testing.T, visit func(path string, f *ast.File)) {
	t.Helper()
	files, err := parseRepository()
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range slices.Sorted(maps.Keys(files)) {
		visit(path, files[path])
	}
}

// parseRepository returns the Go files by their paths. It takes most of a second, so the tests share its result.
var parseRepository = sync.OnceValues(func() (map[string]*ast.File, error) {
	files := map[string]*ast.File{}
	return files, filepath.WalkDir(repository, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == "testdata" || strings.HasPrefix(d.Name(), ".") && path != repository) {
			return filepath.SkipDir
		}
		if d.IsDir() || !strings.HasSuffix(path, ".go") {
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(repository, path)
		files[filepath.ToSlash(rel)] = f
		return err
	})
})

var (
	invariantLine = regexp.MustCompile(`^//\t([A-Z]{1,2}-[0-9]+)\s{2,}(\S.*)$`)
	continuation  = regexp.MustCompile(`^//\t\s{2,}(\S.*)$`)
	numbered      = regexp.MustCompile(`^([A-Z]{1,2}-[0-9]+): `)
)

// parseDoc collects the invariants listed in one package's documentation.
func (b *catalog) parseDoc(pkg string, doc *ast.CommentGroup) {
	var last *invariant
	for _, c := range doc.List {
		if m := invariantLine.FindStringSubmatch(c.Text); m != nil {
			last = &invariant{pkg: pkg, number: m[1], text: m[2]}
			b.invariants = append(b.invariants, last)
		} else if m := continuation.FindStringSubmatch(c.Text); m != nil && last != nil {
			last.text += " " + m[1]
		} else {
			last = nil
		}
	}
}

// checkUnique reports duplicate invariant numbers.
func (b *catalog) checkUnique() {
	first := map[string]*invariant{}
	for _, l := range b.invariants {
		other := first[l.number]
		if other != nil {
			b.errors = append(b.errors, fmt.Sprintf("%s and %s both define invariant %s", other.pkg, l.pkg, l.number))
		}
		if other == nil {
			first[l.number] = l
		}
	}
}

// find returns the invariant with the given number, preferring one defined in pkg.
func (b *catalog) find(pkg, number string) *invariant {
	var found *invariant
	for _, l := range b.invariants {
		if l.number == number && (found == nil || l.pkg == pkg) {
			found = l
		}
	}
	return found
}

// findChecks finds the calls of Violated in one file.
func (b *catalog) findChecks(path string, f *ast.File) {
	pkg := filepath.ToSlash(filepath.Dir(path))
	expensive := expensiveRanges(f)
	ast.Inspect(f, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok || !named(call.Fun, "invariant", "Violated") || len(call.Args) == 0 {
			return true
		}
		text := literalText(call.Args[0])
		m := numbered.FindStringSubmatch(text)
		if m == nil {
			b.errors = append(b.errors, fmt.Sprintf("%s: Violated message does not start with an invariant number: %q",
				path, text))
			return true
		}
		l := b.find(pkg, m[1])
		if l == nil {
			b.errors = append(b.errors,
				fmt.Sprintf("%s: invariant %s is checked but not listed in any package documentation", path, m[1]))
			return true
		}
		guarded := slices.ContainsFunc(expensive, func(r [2]token.Pos) bool {
			return r[0] <= call.Pos() && call.Pos() < r[1]
		})
		l.expensive = guarded && (l.expensive || len(l.checks) == 0)
		if !slices.Contains(l.checks, path) {
			l.checks = append(l.checks, path)
		}
		return true
	})
}

// checkerPackages matches the packages that report violated properties.
const checkerPackages = "cmd/highwater/internal/simtool linearizability/check sim/check sim/check/* sim/cluster " +
	"sim/scenario sim/scenario/* sim/world"

// findReporters records the properties that a file of a checker counts, and those that it otherwise refers to.
func (b *catalog) findReporters(path string, f *ast.File) {
	if !matches(checkerPackages, filepath.ToSlash(filepath.Dir(path))) {
		return
	}
	ast.Inspect(f, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok {
			method, ok := call.Fun.(*ast.SelectorExpr)
			if ok && slices.Contains([]string{"Count", "Exempt", "Skips", "SkipsForLoss"}, method.Sel.Name) {
				for _, arg := range call.Args {
					if s, ok := arg.(*ast.SelectorExpr); ok && method.Sel.Name == "Count" {
						b.checked[propertyKey(s.Sel.Name)] = true
					}
				}
				return false
			}
		}
		if s, ok := n.(*ast.SelectorExpr); ok && named(s, "property", s.Sel.Name) {
			if key := propertyKey(s.Sel.Name); !slices.Contains(b.reporters[key], path) {
				b.reporters[key] = append(b.reporters[key], path)
			}
		}
		return true
	})
}

// propertyKey gives the same result for a property's name, such as lost-record, and for its constant, LostRecord.
func propertyKey(name string) string { return strings.ToLower(strings.ReplaceAll(name, "-", "")) }

// literalText returns the value of a string literal or of a concatenation of literals, and "" for anything else.
func literalText(e ast.Expr) string {
	switch e := ast.Unparen(e).(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		return text
	case *ast.BinaryExpr:
		if x, y := literalText(e.X), literalText(e.Y); e.Op == token.ADD && x != "" && y != "" {
			return x + y
		}
	}
	return ""
}

func TestLiteralText(t *testing.T) {
	for expr, want := range map[string]string{`"a"`: "a", `"a" + ("b" + "c")`: "abc", `x + "a"`: "", `f()`: ""} {
		e, err := parser.ParseExpr(expr)
		if err != nil {
			t.Fatal(err)
		}
		if got := literalText(e); got != want {
			t.Errorf("literalText(%s) = %q, want %q", expr, got, want)
		}
	}
}

// expensiveRanges returns the bodies of the if statements that test invariant.Expensive.
func expensiveRanges(f *ast.File) (ranges [][2]token.Pos) {
	ast.Inspect(f, func(n ast.Node) bool {
		if s, ok := n.(*ast.IfStmt); ok {
			guarded := false
			ast.Inspect(s.Cond, func(n ast.Node) bool {
				e, ok := n.(ast.Expr)
				guarded = guarded || ok && named(e, "invariant", "Expensive")
				return true
			})
			if guarded {
				ranges = append(ranges, [2]token.Pos{s.Body.Pos(), s.Body.End()})
			}
		}
		return true
	})
	return ranges
}

func named(e ast.Expr, pkg, name string) bool {
	s, ok := e.(*ast.SelectorExpr)
	if !ok || s.Sel.Name != name {
		return false
	}
	x, ok := s.X.(*ast.Ident)
	return ok && x.Name == pkg
}

var mention = regexp.MustCompile(`\b[A-Z]{1,2}-[0-9]+\b`)

// findTests records the invariants that a test file mentions in comments or strings.
func (b *catalog) findTests(path string, f *ast.File) {
	pkg := filepath.ToSlash(filepath.Dir(path))
	note := func(text string) {
		for _, number := range mention.FindAllString(text, -1) {
			for _, l := range b.invariants {
				if l.number == number && l.pkg == pkg && !slices.Contains(l.tests, path) {
					l.tests = append(l.tests, path)
				}
			}
		}
	}
	for _, group := range f.Comments {
		note(group.Text())
	}
	ast.Inspect(f, func(n ast.Node) bool {
		if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
			note(lit.Value)
		}
		return true
	})
}

// property returns the property whose checkers enforce the invariant, or "".
func (l *invariant) property() property.Name {
	if m := checkedBy.FindStringSubmatch(l.text); m != nil {
		return property.Name(m[1])
	}
	return ""
}

// tier returns how the invariant is enforced, or "" if it is not.
func (l *invariant) tier() string {
	outside := func(path string) bool { return !strings.HasPrefix(path, "sim/") }
	switch {
	case len(l.checks) > 0 && !slices.ContainsFunc(l.checks, outside):
		return "simulation"
	case len(l.checks) > 0 && l.expensive:
		return "expensive"
	case len(l.checks) > 0:
		return "always"
	case strings.Contains(l.text, byConstruction):
		return "construction"
	case l.property() != "":
		return "simulation"
	case len(l.tests) > 0:
		return "tests"
	}
	return ""
}

// page renders docs/reference/invariants.md.
func (b *catalog) page() string {
	var w strings.Builder
	w.WriteString(pageHead)
	pkg := ""
	for _, l := range b.invariants {
		if l.pkg != pkg {
			pkg = l.pkg
			fmt.Fprintf(&w, "\n### %s\n\n| invariant | statement | tier | checked in | mentioned in tests "+
				"|\n|---|---|---|---|---|\n", pkg)
		}
		checks := l.checks
		if len(checks) == 0 && l.property() != "" {
			checks = []string{string(l.property())}
		}
		fmt.Fprintf(&w, "| %s | %s | %s | %s | %s |\n",
			l.number, tableCell(l.text), l.tier(), formatFiles(l.pkg, checks), formatFiles(l.pkg, l.tests))
	}
	w.WriteString(checkerHead)
	for _, p := range property.All() {
		fmt.Fprintf(&w, "| `%s` | %s | %d | %s | %s |\n",
			p.Name, p.Class, p.Floor, tableCell(p.Statement), formatFiles("", b.reporters[propertyKey(string(p.Name))]))
	}
	return w.String()
}

// tableCell removes the marks from text and escapes it for a Markdown table.
func tableCell(text string) string {
	text = checkedBy.ReplaceAllString(strings.ReplaceAll(text, " "+byConstruction, ""), "")
	text = strings.NewReplacer("|", `\|`, "<", "&lt;").Replace(text)
	return strings.TrimSpace(text)
}

// formatFiles lists files as code spans, omitting the directory for those in pkg.
func formatFiles(pkg string, files []string) string {
	names := make([]string, len(files))
	for i, f := range files {
		names[i] = "`" + strings.TrimPrefix(f, pkg+"/") + "`"
	}
	return strings.Join(names, ", ")
}

const pageHead = `# Invariants

This page is generated from the package documentation and the table in ` + "`linearizability/property`" + `. To change
it, edit those and run ` + "`go test ./core -run TestInvariants -update`" + `.

An invariant is checked by a plain if statement in the code that could violate it. A violation stops the process
with the invariant's number (see ` + "`core/invariant`" + `). Bad input from a client or a disk never violates an
invariant: it produces an error.

| tier | how the invariant is enforced |
|---|---|
| always | an O(1) check in every build |
| expensive | a check in builds with the ` + "`invariants`" + ` tag or the race detector |
| construction | the structure of the code rules out a violation, for example with a single writer or caller |
| simulation | the named [property](#simulator-checkers) or the simulated disk, because it spans several steps |
| tests | tests in the package that mention it |

Numbers with a dash, such as J-4, are invariants. Those without, such as WAL4, are
[design rules](../internals/rules.md).

## Invariants by package
`

const checkerHead = `
## Simulator checkers

Checkers share no code with the system they check. A failed run names the property that it violated, or an invariant
above as ` + "`assertion-J-4`" + `.

A violated promise or invariant fails the run. A prediction describes the current implementation, and its violation is
[a warning](../testing/sweeps.md#failures-and-warnings) unless the run is strict. The floor is the least number of
default seeds in which the [check must apply](../internals/sweep-coverage.md#how-often-each-check-applies), for each
1,000 that are not dense.

| property | class | floor | statement | checked in |
|---|---|--:|---|---|
`
