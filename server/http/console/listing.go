package console

import (
	"strings"

	"github.com/highwater-log/highwater/server/http/gateway"
)

// Limits on a listing. Names can have 32 KiB, so the number of rows alone would not bound a response.
const (
	maxRows      = 500
	maxNameBytes = 1 << 20
)

// listing is the first rows that match a request's filter.
type listing[T any] struct {
	Rows  []T `json:"rows"`
	Total int `json:"total"` // of the matching rows
}

// filterRows returns the first rows, up to limit, whose text contains the query parameter filter, ignoring case.
func filterRows[T any](r *gateway.Request, all []T, limit int, text func(T) string) listing[T] {
	l, filter, size := listing[T]{Rows: []T{}}, strings.ToLower(r.URL.Query().Get("filter")), 0
	for _, row := range all {
		t := strings.ToLower(text(row))
		if !strings.Contains(t, filter) {
			continue
		}
		l.Total++
		if len(l.Rows) < limit && size < maxNameBytes {
			l.Rows = append(l.Rows, row)
			size += len(t)
		}
	}
	return l
}
