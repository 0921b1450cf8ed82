package world

import (
	"slices"

	"github.com/highwater-log/highwater/linearizability/property"
)

// Warning is the first violation of a prediction in a lenient run. A strict run fails at its first warning.
type Warning struct {
	Checker property.Name `json:"checker"`
	Text    string        `json:"text"`
	Event   uint64        `json:"event"`
}

func (w *World) warn(name property.Name, text string) {
	if !slices.ContainsFunc(w.result.Warnings, func(old Warning) bool { return old.Checker == name }) {
		w.result.Warnings = append(w.result.Warnings, Warning{name, w.nameTopics(text), w.event})
	}
}
