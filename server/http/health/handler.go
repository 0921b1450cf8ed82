package health

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// report is the JSON response body.
type report struct {
	Status string  `json:"status"`
	Checks []Check `json:"checks"`
}

// Handler runs checks on every request. The reported status is good if all pass, and otherwise "not " + good.
// showsNames may be nil, which stands for false.
func Handler(good string, checks func() []Check, showsNames func(*http.Request) bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		found := checks()
		hasNames := slices.ContainsFunc(found, func(c Check) bool { return c.Public != "" })
		if hasNames && (showsNames == nil || !showsNames(r)) {
			found = slices.Clone(found)
			for i, c := range found {
				found[i].Reason = cmp.Or(c.Public, c.Reason)
			}
		}
		code, status := http.StatusOK, good
		if slices.ContainsFunc(found, func(c Check) bool { return !c.OK }) {
			code, status = http.StatusServiceUnavailable, "not "+good
		}
		w.Header().Set("Cache-Control", "no-store")
		if r.URL.Query().Has("verbose") || strings.Contains(r.Header.Get("Accept"), "application/json") {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(code)
			_ = json.NewEncoder(w).Encode(report{status, found}) // the client may have disconnected
			return
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.WriteHeader(code)
		text := status
		for _, c := range found {
			if !c.OK {
				text += "\n" + c.Name + ": " + c.Reason
			}
		}
		_, _ = fmt.Fprintln(w, text) // the client may have disconnected
	})
}
