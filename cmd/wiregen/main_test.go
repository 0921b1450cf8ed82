package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestGenerate_FilesAreCurrent(t *testing.T) {
	const dir = "../../core/event"
	code, test, err := generate(dir)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string][]byte{codeFile: code, testFile: test} {
		if got, _ := os.ReadFile(filepath.Join(dir, name)); !bytes.Equal(got, want) {
			t.Errorf("%s is out of date: run go generate ./core/event", name)
		}
	}
}

func TestGenerate_RejectsFieldsThatWouldBeLost(t *testing.T) {
	for _, field := range []string{"int", "int `wire:\"1\"`", "map[int]int `wire:\"2\"`", "[]U `wire:\"2\"`"} {
		dir := t.TempDir()
		source := "package event\ntype U struct{ C int }\ntype T struct {\nA int `wire:\"1\"`\nB " + field + "\n}"
		os.WriteFile(filepath.Join(dir, "t.go"), []byte(source), 0o644)
		if _, _, err := generate(dir); err == nil || !strings.HasPrefix(err.Error(), "T.B ") {
			t.Errorf("B %s: got %v, want an error for T.B", field, err)
		}
	}
}
