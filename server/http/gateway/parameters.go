package gateway

import (
	"math"
	"net/http"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/server/admin/logs"
)

// QueryInt returns a query parameter from low to high, or fallback if it is missing or empty.
func (r *Request) QueryInt(name string, fallback, low, high int64) (int64, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return fallback, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < low || n > high {
		return 0, Invalidf("%s must be an integer from %d to %d, not %.30q", name, low, high, text)
	}
	return n, nil
}

// Topic returns the metadata of the topic in the route's {topic}.
func (r *Request) Topic() (*logs.Topic, error) { return r.LookupTopic(r.PathValue("topic")) }

// LookupTopic returns the metadata of a topic whose name the caller supplied.
func (r *Request) LookupTopic(name string) (*logs.Topic, error) {
	const legal = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	if name == "" || len(name) > 249 || strings.Trim(name, legal) != "" {
		return nil, Errorf(http.StatusBadRequest, kerr.InvalidTopicException.Message,
			"%.300q is not a topic name: use 1 to 249 letters, digits, '.', '_' and '-'", name)
	}
	return logs.Lookup(r.Context(), r.Kafka(), name)
}

// CheckID rejects a name that the Kafka protocol cannot carry. A broker would close the connection.
func CheckID(field, id string) error {
	if id == "" || len(id) > math.MaxInt16 || !utf8.ValidString(id) {
		return Invalidf("%s must have 1 to %d bytes of UTF-8", field, math.MaxInt16)
	}
	return nil
}
