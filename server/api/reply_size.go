package api

import (
	"reflect"

	"github.com/highwater-log/highwater/core/event"
)

// ListingSize returns the bytes of a reply from the core, with everything that it refers to. It returns 0 for the
// replies that carry records or acknowledge them, which have limits of their own.
func ListingSize(reply event.Body) int64 {
	if CarriesRecords(reply) {
		return 0
	}
	if _, isProduce := reply.(*event.ProduceReply); isProduce {
		return 0
	}
	return referencedBytes(reflect.ValueOf(reply))
}

// CarriesRecords reports whether a reply to a client can hold records, whose memory the shards count.
func CarriesRecords(reply event.Body) bool {
	switch reply.(type) {
	case *event.FetchReply, *event.ShareFetchReply:
		return true
	}
	return false
}

// referencedBytes returns the memory that v refers to, without v itself. It uses reflection, so that a new API needs
// no code here. Replies have no cycles and no maps.
func referencedBytes(v reflect.Value) (bytes int64) {
	switch v.Kind() {
	case reflect.String:
		return int64(v.Len())
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			return int64(v.Elem().Type().Size()) + referencedBytes(v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			bytes += referencedBytes(v.Field(i))
		}
	case reflect.Slice:
		element := v.Type().Elem()
		bytes = int64(v.Len()) * int64(element.Size())
		if element.Kind() <= reflect.Array { // numbers, and arrays of them
			return bytes
		}
		for i := range v.Len() {
			bytes += referencedBytes(v.Index(i))
		}
	}
	return bytes
}
