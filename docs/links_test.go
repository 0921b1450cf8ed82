// Package docs_test checks that references in the documentation match the source tree.
package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	link = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	// fence matches fenced code blocks, which are not checked.
	fence = regexp.MustCompile("(?ms)^```.*?^```$")
	// source matches repository paths, with or without backquotes.
	source = regexp.MustCompile(
		`(?:^|[\s(\x60])((?:\.ci|cmd|core|docs|io_uring|linearizability|net|server|sim)/[\w./*-]*[\w*])`)
	// heading matches Markdown headings.
	heading = regexp.MustCompile(`(?m)^#+ (.+)$`)
)

// Every relative link, anchor and repository path in a page must exist.
func TestLinks(t *testing.T) {
	pages := []string{"../README.md"}
	for _, pattern := range []string{"*.md", "*/*.md", "*/*/*.md", "*/*/*/*.md"} {
		found, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, found...)
	}
	if len(pages) < 20 {
		t.Fatalf("found %d pages, want at least 20", len(pages))
	}
	for _, page := range pages {
		raw, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		text := fence.ReplaceAllString(string(raw), "")
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			checkLink(t, page, m[1])
		}
		for _, m := range source.FindAllStringSubmatch(text, -1) {
			checkPath(t, page, m[1])
		}
	}
}

// checkLink resolves target relative to the directory of page.
func checkLink(t *testing.T, page, target string) {
	t.Helper()
	if strings.Contains(target, "://") {
		return
	}
	file, anchor, _ := strings.Cut(target, "#")
	path := page
	if file != "" {
		path = filepath.Join(filepath.Dir(page), file)
	}
	text, err := os.ReadFile(path)
	if info, statErr := os.Stat(path); err != nil && (statErr != nil || !info.IsDir()) {
		t.Errorf("%s: broken link %s", page, target)
		return
	}
	if anchor != "" && !hasAnchor(string(text), anchor) {
		t.Errorf("%s: link %s: no heading matches the anchor", page, target)
	}
}

// hasAnchor reports whether GitHub would generate anchor for a heading in text.
func hasAnchor(text, anchor string) bool {
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		slug := strings.Map(func(r rune) rune {
			switch {
			case r == ' ':
				return '-'
			case r == '-' || r == '_' || r >= '0' && r <= '9' || r >= 'a' && r <= 'z':
				return r
			}
			return -1
		}, strings.ToLower(m[1]))
		if slug == anchor {
			return true
		}
	}
	return false
}

// checkPath checks that path exists relative to the repository root. It may be a glob.
func checkPath(t *testing.T, page, path string) {
	t.Helper()
	found, err := filepath.Glob(filepath.Join("..", path))
	if err != nil || len(found) == 0 {
		t.Errorf("%s: path %s does not exist", page, path)
	}
}
