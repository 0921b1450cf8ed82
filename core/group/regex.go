package group

import (
	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/metadata"
)

// matchTopics returns the topics whose whole name matches expr. An invalid expression matches none.
func matchTopics(im *metadata.Image, expr string) (names []string) {
	matches, err := coordinator.CompileRegex(expr)
	if err != nil {
		return nil
	}
	for t := range im.Topics() {
		if matches(t.Name) {
			names = append(names, t.Name)
		}
	}
	return names
}
