package core_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
)

var identifiers = regexp.MustCompile(`\b[A-Z][\w*]*`)

// TestPublicAPI pins what the table in docs/using/go-packages.md declares, and every type of this module that is
// reachable from it. Changing or removing a line of the golden file can break users.
func TestPublicAPI(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(repository, "docs/using/go-packages.md"))
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile("(?m)^\\| `(.*?)` \\|(.*?)\\|(.*?)\\|").FindAllStringSubmatch(string(page), -1)
	a := &publicAPI{stable: map[string][]string{}, seen: map[types.Object]bool{}}
	var paths []string
	for _, row := range rows {
		paths = append(paths, module+row[1])
		for _, name := range identifiers.FindAllString(row[3], -1) {
			a.stable[row[1]+"."+name] = readStableMembers(t, row[1], name)
		}
	}
	packages := loadDeclarations(t, paths)
	for _, row := range rows {
		scope, patterns := packages[module+row[1]].Scope(), identifiers.FindAllString(row[2], -1)
		if len(patterns) == 0 {
			patterns = []string{"*"}
		}
		for _, pattern := range patterns {
			isOther := func(name string) bool { return !token.IsExported(name) || !matches(pattern, name) }
			names := slices.DeleteFunc(scope.Names(), isOther)
			if len(names) == 0 {
				t.Errorf("%s.%s is public, but does not exist", row[1], pattern)
			}
			for _, name := range names {
				a.addObject(scope.Lookup(name))
			}
		}
	}
	for _, line := range a.lines {
		if strings.Contains(line, "invalid type") {
			t.Errorf("cannot resolve %s", line)
		}
	}
	for name, members := range a.stable {
		for _, member := range members {
			declares := func(line string) bool { return strings.HasPrefix(line, name+"."+member+" ") }
			if !slices.ContainsFunc(a.lines, declares) {
				t.Errorf("%s.%s is listed as stable, but does not exist or is not reachable", name, member)
			}
		}
	}
	slices.Sort(a.lines)
	golden.Frozen(t, "testdata/api.txt", strings.Join(a.lines, "\n")+"\n")

	for _, pattern := range []string{
		"docs/examples/replog/*.go", "core/log/example_test.go", "core/replica/example_test.go",
		"core/metadata/raft/example_test.go",
	} {
		a.checkExample(t, pattern, packages)
	}
}

// checkExample checks that the files that match pattern use only public names of this module, since users copy them.
func (a *publicAPI) checkExample(t *testing.T, pattern string, packages map[string]*types.Package) {
	names, err := filepath.Glob(filepath.Join(repository, pattern))
	if err != nil || len(names) == 0 {
		t.Fatalf("%s matches no file (error: %v), want an example", pattern, err)
	}
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range names {
		file, err := parser.ParseFile(positions, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	c := types.Config{
		Error:    func(error) {},
		Importer: importerFunc(func(path string) (*types.Package, error) { return packages[path], nil }),
	}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	_, _ = c.Check("example", positions, files, info) // Some packages of other modules are not loaded.
	for id, o := range info.Uses {
		if o.Pkg() != nil && strings.HasPrefix(o.Pkg().Path(), module) && !a.seen[o] {
			t.Errorf("%s: %s of %s is not public", positions.Position(id.Pos()), o.Name(), shortPath(o.Pkg()))
		}
	}
}

// readStableMembers returns the fields and methods that the comment of a partly public type lists.
func readStableMembers(t *testing.T, dir, name string) []string {
	paragraph := regexp.MustCompile(`// Stable API: only ([^.]+)\..*\n(?://.*\n)*type ` + name + ` `)
	files, err := filepath.Glob(filepath.Join(repository, dir, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if match := paragraph.FindSubmatch(source); match != nil {
			return identifiers.FindAllString(string(match[1]), -1)
		}
	}
	t.Fatalf(`%s.%s is partly public, but its comment has no paragraph "Stable API: only ..."`, dir, name)
	return nil
}

// loadDeclarations type-checks packages without function bodies. To save time, it skips the indirect dependencies of
// this module, and so ignores errors.
func loadDeclarations(t *testing.T, paths []string) map[string]*types.Package {
	listed, needed := listPackages(t, "linux", paths...), slices.Clone(paths)
	for _, p := range listed {
		if strings.HasPrefix(p.ImportPath, module) {
			needed = append(needed, p.Imports...)
		}
	}
	files, checked := token.NewFileSet(), map[string]*types.Package{"unsafe": types.Unsafe}
	c := types.Config{
		IgnoreFuncBodies: true, Error: func(error) {},
		Importer: importerFunc(func(path string) (*types.Package, error) { return checked[path], nil }),
	}
	for _, p := range listed {
		if checked[p.ImportPath] == nil && slices.Contains(needed, p.ImportPath) {
			checked[p.ImportPath], _ = c.Check(p.ImportPath, files, p.parse(t, files), nil)
		}
	}
	return checked
}

// publicAPI collects one line for each declaration, field and method.
type publicAPI struct {
	stable map[string][]string // the public members of each partly public type
	seen   map[types.Object]bool
	lines  []string
}

func (a *publicAPI) isStable(typeName, member string) bool {
	members, partly := a.stable[typeName]
	return !partly || slices.Contains(members, member)
}

func shortPath(p *types.Package) string { return strings.TrimPrefix(p.Path(), module) }

func (a *publicAPI) addLine(name, kind string, t types.Type, suffix string) {
	line := fmt.Sprintf("%s %s %s %s", name, kind, types.TypeString(t, shortPath), suffix)
	a.lines = append(a.lines, strings.Join(strings.Fields(line), " "))
	a.addReachable(t)
}

func (a *publicAPI) addObject(o types.Object) {
	if a.seen[o] || o.Pkg() == nil || !strings.HasPrefix(o.Pkg().Path(), module) {
		return
	}
	a.seen[o] = true
	name := shortPath(o.Pkg()) + "." + o.Name()
	switch o := o.(type) {
	case *types.Const:
		a.addLine(name, "const", o.Type(), "= "+o.Val().ExactString())
	case *types.Var:
		a.addLine(name, "var", o.Type(), "")
	case *types.Func:
		a.addLine(name, "", o.Type(), "")
	case *types.TypeName:
		if o.IsAlias() {
			a.addLine(name, "type =", types.Unalias(o.Type()), "")
		} else {
			a.addType(name, o.Type().(*types.Named))
		}
	}
}

// addType adds a type with its fields, methods and constants.
func (a *publicAPI) addType(name string, t *types.Named) {
	if s, ok := t.Underlying().(*types.Struct); ok {
		a.lines = append(a.lines, name+" type struct")
		for i := range s.NumFields() {
			switch f := s.Field(i); {
			case !a.isStable(name, f.Name()):
			case f.Embedded():
				a.seen[f] = true
				a.addLine(name+"."+f.Name(), "embedded", f.Type(), s.Tag(i))
			case f.Exported():
				a.seen[f] = true
				a.addLine(name+"."+f.Name(), "field", f.Type(), s.Tag(i))
			}
		}
	} else {
		a.addLine(name, "type", t.Underlying(), "")
	}
	for m := range t.Methods() {
		kind := "method"
		if _, ok := m.Signature().Recv().Type().(*types.Pointer); ok {
			kind = "pointer method"
		}
		if m.Exported() && m.Name() != "WireFields" && a.isStable(name, m.Name()) {
			a.seen[m] = true
			a.addLine(name+"."+m.Name(), kind, m.Type(), "")
		}
	}
	scope := t.Obj().Pkg().Scope()
	for _, name := range scope.Names() {
		if c, ok := scope.Lookup(name).(*types.Const); ok && c.Exported() && c.Type() == t {
			a.addObject(c)
		}
	}
}

// addReachable adds the named types that t mentions.
func (a *publicAPI) addReachable(t types.Type) {
	var variables []*types.Var
	switch t := t.(type) {
	case *types.Alias:
		a.addObject(t.Obj())
	case *types.Named:
		a.addObject(t.Obj())
		for argument := range t.TypeArgs().Types() {
			a.addReachable(argument)
		}
	case *types.Map:
		a.addReachable(t.Key())
		a.addReachable(t.Elem())
	case interface{ Elem() types.Type }:
		a.addReachable(t.Elem())
	case *types.Interface:
		for m := range t.Methods() {
			a.addReachable(m.Type())
		}
	case *types.Struct:
		variables = slices.Collect(t.Fields())
	case *types.Signature:
		variables = slices.AppendSeq(slices.Collect(t.Params().Variables()), t.Results().Variables())
	}
	for _, v := range variables {
		a.addReachable(v.Type())
	}
}
