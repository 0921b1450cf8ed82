package cluster

import (
	"fmt"
	"path"
	"runtime"
	"strings"
)

// panicFrames is the number of functions that DescribePanic names.
const panicFrames = 3

// DescribePanic returns the value of a panic and the innermost functions that led to it, outside the runtime. The
// deferred function that recovered the value must call it, directly or not.
func DescribePanic(recovered any) string {
	var callers [32]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers[:])])
	var origin []string
	for belowPanic, more := false, true; more && len(origin) < panicFrames; {
		var f runtime.Frame
		f, more = frames.Next()
		if belowPanic && !strings.HasPrefix(f.Function, "runtime.") {
			origin = append(origin, fmt.Sprintf("%s (%s:%d)", path.Base(f.Function), path.Base(f.File), f.Line))
		}
		belowPanic = belowPanic || f.Function == "runtime.gopanic"
	}
	if len(origin) == 0 {
		return fmt.Sprint(recovered)
	}
	return fmt.Sprintf("%v, in %s", recovered, strings.Join(origin, ", called from "))
}
