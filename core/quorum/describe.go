package quorum

import (
	"fmt"
	"strings"
)

// Describe draws the members' flushed offsets and the resulting high watermark for minimum ISR size m:
//
//	node 1   committed                  17  #################
//	node 2   committed  proposed        12  ############             <- high watermark
//	node 3                               -
//	min ISR 2: high watermark 12
//
// Each # is one record. Bars start at most eight records below the smallest offset and are at most 24 wide.
func Describe(members []Member, m int) string {
	var s strings.Builder
	hw, ok := HighWatermark(members, m)
	from := barOrigin(members)
	for _, v := range members {
		end, bar := "-", ""
		if v.Flushed != Unknown {
			end, bar = fmt.Sprint(v.Flushed), strings.Repeat("#", int(min(v.Flushed-from, barWidth)))
		}
		mark := ""
		if ok && v.Flushed == hw && (v.Committed || v.Proposed) {
			mark = "<- high watermark"
		}
		line := fmt.Sprintf("node %-3d %-10s %-9s %8s  %-*s %s",
			v.Node, labelIf(v.Committed, "committed"), labelIf(v.Proposed, "proposed"), end, barWidth, bar, mark)
		s.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	if !ok {
		fmt.Fprintf(&s, "min ISR %d: no high watermark\n", m)
		return s.String()
	}
	fmt.Fprintf(&s, "min ISR %d: high watermark %d\n", m, hw)
	return s.String()
}

// barWidth is the maximum length of a bar.
const barWidth = 24

// barOrigin returns the offset at which the bars start.
func barOrigin(members []Member) int64 {
	least := int64(-1)
	for _, v := range members {
		if v.Flushed != Unknown && (least < 0 || v.Flushed < least) {
			least = v.Flushed
		}
	}
	return max(0, least-8)
}

func labelIf(is bool, name string) string {
	if is {
		return name
	}
	return ""
}
