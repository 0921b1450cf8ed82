package rest

import (
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/flow"
	"github.com/highwater-log/highwater/core/store"
)

// A run notices a field that no longer exists, but would silently skip a type that has been renamed.
func TestInProgress_NamesTypesOfTheCore(t *testing.T) {
	declared, declaration := map[string]bool{}, regexp.MustCompile(`(?m)^type (\w+)`)
	err := filepath.WalkDir("../../../core", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, m := range declaration.FindAllSubmatch(source, -1) {
			declared[filepath.Base(filepath.Dir(path))+"."+string(m[1])] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for name := range inProgress {
		if !declared[name] {
			t.Errorf("the core has no type %s, want the table to name only existing types", name)
		}
	}
}

func TestFindInUse_FindsBytesLeftInAWindow(t *testing.T) {
	w := flow.NewWindow(1024, 1)
	root := map[int][]any{0: {w}}
	w.Add(1, 100)
	w.Release(2, 60)
	if got, want := findInUse(root), []string{"flow.Window.added"}; !slices.Equal(got, want) {
		t.Errorf("with 40 bytes in flight: got %v, want %v", got, want)
	}
	w.Discard(40)
	if got := findInUse(root); len(got) > 0 {
		t.Errorf("with no bytes in flight: got %v, want none", got)
	}
}

// A store keeps a deleted partition until its next checkpoint, with the trims that the deletion has overtaken.
func TestFindInUse_SkipsADeletedPartition(t *testing.T) {
	var p store.Partition
	field := func(name string) reflect.Value {
		f := reflect.ValueOf(&p).Elem().FieldByName(name)
		return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
	}
	trims := field("trims")
	trims.Set(reflect.MakeSlice(trims.Type(), 1, 1))
	if got, want := findInUse(&p), []string{"store.Partition.trims"}; !slices.Equal(got, want) {
		t.Errorf("got %v in use, want %v", got, want)
	}
	field("deleted").SetBool(true)
	if got := findInUse(&p); len(got) > 0 {
		t.Errorf("got %v in use in a deleted partition, want nothing", got)
	}
}
