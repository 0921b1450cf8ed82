package fault

import (
	"os"
	"regexp"
	"strconv"
	"testing"
)

func TestKnobs_AreDistinct(t *testing.T) {
	source, err := os.ReadFile("knob.go")
	if err != nil {
		t.Fatal(err)
	}
	previous := -1
	for _, m := range regexp.MustCompile(`(\w+) +Knob = (\d+)`).FindAllStringSubmatch(string(source), -1) {
		value, _ := strconv.Atoi(m[2]) // The pattern has only digits.
		if value <= previous {
			t.Errorf("%s is %d, want more than %d, the value before it", m[1], value, previous)
		}
		previous = value
	}
	if previous < int(KnobAged) {
		t.Errorf("the last value in knob.go is %d, want at least KnobAged (%d)", previous, KnobAged)
	}
}
