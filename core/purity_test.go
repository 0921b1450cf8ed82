package core_test

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
)

// escape is the comment that exempts one line from the purity check. A reason must follow it.
const escape = "//pure:ok"

// impure lists imports that give access to clocks, randomness, concurrency or I/O.
var impure = []string{
	"context", "io", "log", "log/slog", "math/rand", "math/rand/v2", "net", "os", "reflect", "runtime", "sync",
	"sync/atomic", "syscall", "time",
}

// TestPurity checks that the core is deterministic. No package below core/ may use goroutines, channels, select, map
// iteration, floats, package variables, init functions, a bare panic or an impure import.
func TestPurity(t *testing.T) {
	core := load(t)
	escapes := map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(core.packages)) {
		p := core.check(name)
		t.Run(strings.TrimPrefix(name, module), func(t *testing.T) {
			if p.broken != nil {
				t.Errorf("does not compile: %v", p.broken)
			}
			found, escaped := core.findings(p)
			for _, f := range found {
				t.Error(f)
			}
			if escaped > 0 {
				escapes[strings.TrimPrefix(name, module)] = escaped
			}
		})
	}
	compareEscapes(t, escapes)
}

// compareEscapes compares the number of escapes per package with the golden file.
func compareEscapes(t *testing.T, escapes map[string]int) {
	var got strings.Builder
	for _, name := range slices.Sorted(maps.Keys(escapes)) {
		fmt.Fprintf(&got, "%s %d\n", name, escapes[name])
	}
	golden.File(t, "testdata/pure_escapes.txt", got.String())
}

// source holds the parsed and type-checked core packages.
type source struct {
	fset     *token.FileSet
	std      types.Importer
	packages map[string]*pkg // by import path
}

// pkg is one package without its tests. Files excluded by build tags are parsed but not type-checked.
type pkg struct {
	files    []*ast.File
	built    []*ast.File
	info     *types.Info
	types    *types.Package
	checking bool
	broken   error // first error not caused by a dependency
}

// loaded is the result of load. The tests share it, because checking the types takes seconds.
var loaded *source

// load parses every package below core/.
func load(t *testing.T) *source {
	t.Helper()
	if loaded != nil {
		return loaded
	}
	s := newSource()
	for _, file := range goFiles(t, ".") {
		if strings.HasSuffix(file, "_test.go") || path.Dir(file) == "." {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		included, err := build.Default.MatchFile(path.Dir(file), path.Base(file))
		if err != nil {
			t.Fatal(err)
		}
		s.add(module+"core/"+path.Dir(file), file, string(text), included)
	}
	if len(s.packages) < 10 {
		t.Fatalf("found only %d packages; is the working directory wrong?", len(s.packages))
	}
	loaded = s
	return s
}

func newSource() *source {
	fset := token.NewFileSet()
	return &source{fset: fset, std: importer.ForCompiler(fset, "source", nil), packages: map[string]*pkg{}}
}

// add parses a file into its package. A syntax error marks the package as broken.
func (s *source) add(pkgPath, file, text string, built bool) {
	p := s.packages[pkgPath]
	if p == nil {
		p = &pkg{}
		s.packages[pkgPath] = p
	}
	parsed, err := parser.ParseFile(s.fset, file, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		p.broken = err
		return
	}
	p.files = append(p.files, parsed)
	if built {
		p.built = append(p.built, parsed)
	}
}

// Import implements types.Importer. A broken package is returned partially checked, so that only its own subtest
// fails. The accelerated CRC package is replaced by hash/crc32, which has the same API.
func (s *source) Import(pkgPath string) (*types.Package, error) {
	switch {
	case s.packages[pkgPath] != nil:
		return s.check(pkgPath).types, nil
	case pkgPath == "github.com/klauspost/crc32":
		return s.std.Import("hash/crc32")
	}
	return s.std.Import(pkgPath)
}

// check type-checks a package after its dependencies.
func (s *source) check(pkgPath string) *pkg {
	p := s.packages[pkgPath]
	if p.types != nil || p.checking {
		return p
	}
	p.checking = true
	p.info = &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
	blame := true
	for _, f := range p.built {
		for _, spec := range f.Imports {
			target, _ := strconv.Unquote(spec.Path.Value)
			if d := s.packages[target]; d != nil && (d.checking && d.types == nil || s.check(target).broken != nil) {
				blame = false // errors may be caused by the dependency
			}
		}
	}
	config := types.Config{Importer: s, Error: func(err error) {
		if blame && p.broken == nil {
			p.broken = err
		}
	}}
	p.types, _ = config.Check(pkgPath, s.fset, p.built, p.info)
	return p
}

// findings returns a package's impurities that have no escape, and the number of escapes.
func (s *source) findings(p *pkg) (found []string, escaped int) {
	for _, file := range p.files {
		excused := map[int]bool{}
		for _, group := range file.Comments {
			for _, c := range group.List {
				reason, is := strings.CutPrefix(c.Text, escape)
				if !is {
					continue
				}
				escaped++
				line := s.fset.Position(c.Pos()).Line
				excused[line] = true
				if strings.TrimSpace(reason) == "" {
					found = append(found, fmt.Sprintf("%s: an escape without a reason", s.fset.Position(c.Pos())))
				}
			}
		}
		seen := map[string]bool{}
		for at, what := range impurities(file, p.info) {
			pos := s.fset.Position(at)
			text := fmt.Sprintf("%s:%d: %s", pos.Filename, pos.Line, what)
			if !excused[pos.Line] && !seen[text] {
				seen[text] = true
				found = append(found, text)
			}
		}
	}
	slices.Sort(found)
	return found, escaped
}
