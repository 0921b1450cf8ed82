package core_test

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
)

// listedPackage is a package as go list prints it.
type listedPackage struct {
	ImportPath, Dir  string
	GoFiles, Imports []string
	ImportMap        map[string]string
}

// listPackages returns the matching packages and their dependencies on an operating system. Dependencies come first.
func listPackages(t *testing.T, goos string, patterns ...string) (packages []listedPackage) {
	list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,Imports,ImportMap")
	list.Args = append(list.Args, patterns...)
	list.Env, list.Stderr = append(os.Environ(), "GOOS="+goos, "GOARCH=arm64", "CGO_ENABLED=0"), os.Stderr
	out, err := list.Output()
	if err != nil {
		t.Fatalf("%s: %v", list, err)
	}
	for listed := json.NewDecoder(bytes.NewReader(out)); listed.More(); {
		var p listedPackage
		if err := listed.Decode(&p); err != nil {
			t.Fatal(err)
		}
		packages = append(packages, p)
	}
	return packages
}

func (p *listedPackage) parse(t *testing.T, files *token.FileSet) []*ast.File {
	var parsed []*ast.File
	for _, name := range p.GoFiles {
		f, err := parser.ParseFile(files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		parsed = append(parsed, f)
	}
	return parsed
}

// importerFunc adapts a function to types.Importer.
type importerFunc func(path string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }

// The binary and the test library must compile for macOS. Cross-compiling takes minutes, so this test only checks
// types, and function bodies only in our packages that can reach a system call. To fix a failure, use server/platform.
func TestMacOS_TypeChecks(t *testing.T) {
	testsize.Require(t, testsize.CI, "type-checks all dependencies")
	files, checked := token.NewFileSet(), map[string]*types.Package{"unsafe": types.Unsafe}
	for _, p := range listPackages(t, "darwin", module+"cmd/highwater", module+"sim/highwatertest/...") {
		if checked[p.ImportPath] == nil {
			checked[p.ImportPath] = typeCheck(t, files, &p, checked)
		}
	}
	if checked[module+"server/platform"] == nil {
		t.Error("server/platform was not checked")
	}
}

func typeCheck(t *testing.T, files *token.FileSet, p *listedPackage, checked map[string]*types.Package) *types.Package {
	t.Helper()
	pure := !slices.ContainsFunc(p.Imports, func(path string) bool {
		return path == "os" || path == "syscall" || path == "golang.org/x/sys/unix" ||
			path == module+"server/platform" || path == module+"io_uring/sys"
	})
	c := types.Config{
		IgnoreFuncBodies: pure || !strings.HasPrefix(p.ImportPath, module),
		Error:            func(err error) { t.Errorf("darwin/arm64: %v", err) },
		Importer: importerFunc(func(path string) (*types.Package, error) {
			if vendored, ok := p.ImportMap[path]; ok {
				path = vendored
			}
			return checked[path], nil
		}),
	}
	result, _ := c.Check(p.ImportPath, files, p.parse(t, files), nil) // c.Error has reported every error
	return result
}
