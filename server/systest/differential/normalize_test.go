package differential

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tree is a struct, with keys like ".Field", or a list of structs, with keys like "[name]". Its leaves are strings.
type tree map[string]any

// orderKey is the key of a list that has the keys of its elements, as a []string in the order of the response.
const orderKey = " order"

// ignored lists the fields that are free text, or that differ between any two clusters.
var ignored = []string{"Version", "ErrorMessage", "StatusDetail", "Documentation", "Port", "ClusterID", "UnknownTags"}

// identifying lists the fields that identify an element of a list, in order of preference.
var identifying = []string{
	".Name", ".Topic", ".TopicID", ".Partition", ".Group", ".MemberID", ".TransactionalID", ".ApiKey", ".FirstOffset",
	".ProducerID", ".SubtopologyID", ".StatusCode",
}

// normalize converts the value of a field to a tree or a string that is the same on every correct broker.
func (s *session) normalize(field string, value any) any {
	if text, ok := s.mask(field, value); ok {
		return text
	}
	if p, ok := value.(kmsg.FetchResponseTopicPartition); ok {
		p.AbortedTransactions = s.relevantAborts(p)
		value = p
	}
	switch v := reflect.ValueOf(value); v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return "null"
		}
		return s.normalize(field, v.Elem().Interface())
	case reflect.Struct:
		fields := tree{}
		for i := range v.NumField() {
			if name := v.Type().Field(i).Name; !slices.Contains(ignored, name) {
				fields["."+name] = s.normalize(name, v.Field(i).Interface())
			}
		}
		return fields
	case reflect.Slice:
		if b, ok := value.([]byte); ok {
			return s.normalizeBytes(field, b)
		}
		return s.normalizeList(field, v)
	}
	return strings.ReplaceAll(fmt.Sprint(value), s.name, "$")
}

// relevantAborts leaves out aborted transactions without records in the response, which only Kafka lists, and starts
// the others at their first such batch. By the rules of KIP-98, neither changes what a consumer reads.
func (s *session) relevantAborts(
	p kmsg.FetchResponseTopicPartition,
) (relevant []kmsg.FetchResponseTopicPartitionAbortedTransaction) {
	batches := s.decodeBatches(p.RecordBatches)
	for _, a := range p.AbortedTransactions {
		i := slices.IndexFunc(batches, func(b decodedBatch) bool {
			return b.ProducerID == a.ProducerID && b.FirstOffset >= a.FirstOffset && len(b.Records) > 0
		})
		const controlBatch = 1 << 5
		if i >= 0 && batches[i].Attributes&controlBatch == 0 {
			a.FirstOffset = batches[i].FirstOffset
			relevant = append(relevant, a)
		}
	}
	return relevant
}

func (s *session) normalizeBytes(field string, b []byte) any {
	switch {
	case b == nil:
		return "null"
	case field == "RecordBatches":
		return s.normalize("", s.decodeBatches(b))
	}
	return s.normalize("", fmt.Sprintf("%q", b))
}

func (s *session) normalizeList(field string, v reflect.Value) tree {
	list := tree{}
	var order []string
	for i := range v.Len() {
		element := s.normalize(field, v.Index(i).Interface())
		key := element
		if fields, ok := element.(tree); ok {
			key = i
			for _, name := range slices.Backward(identifying) {
				if id := fields[name]; id != nil && id != "" && id != "null" {
					key = id
				}
			}
		}
		name := fmt.Sprintf("[%v]", key)
		for list[name] != nil {
			name += "'"
		}
		list[name] = element
		order = append(order, name)
	}
	list[orderKey] = order
	return list
}

// mask replaces values that a broker generates.
func (s *session) mask(field string, value any) (string, bool) {
	switch v := value.(type) {
	case [16]byte:
		if v == [16]byte{} {
			return "null", true
		}
		return s.alias("topic", v), true
	case string:
		if (field == "MemberID" || field == "LeaderID") && len(v) > 20 {
			return s.alias("member", v), true
		}
	case int32:
		if field == "SessionID" && v != 0 {
			return s.alias("session", v), true
		}
	case int64:
		if field == "ProducerID" && v >= 0 {
			return s.alias("producer", v), true
		}
		if time.Since(time.UnixMilli(v)).Abs() < time.Hour {
			return "now", true
		}
	}
	return "", false
}

func (s *session) alias(kind string, id any) string {
	if !slices.Contains(s.aliases[kind], id) {
		s.aliases[kind] = append(s.aliases[kind], id)
	}
	return fmt.Sprint(kind, slices.Index(s.aliases[kind], id))
}

// diff describes each difference between two normalized values.
func diff(path string, theirs, ours any) (found []string) {
	a, aIsTree := theirs.(tree)
	b, bIsTree := ours.(tree)
	if !aIsTree || !bIsTree {
		if theirs == ours {
			return nil
		}
		return []string{fmt.Sprintf("%s: Kafka %s, Highwater %s", path, summary(theirs), summary(ours))}
	}
	all := maps.Clone(a)
	maps.Copy(all, b)
	delete(all, orderKey)
	if want, got := commonOrder(a, b), commonOrder(b, a); want != got {
		found = append(found, fmt.Sprintf("%s order: Kafka %s, Highwater %s", path, summary(want), summary(got)))
	}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		found = append(found, diff(path+key, a[key], b[key])...)
	}
	return found
}

// commonOrder returns the keys of the elements of list that other has too, in the order of list.
func commonOrder(list, other tree) string {
	order, _ := list[orderKey].([]string) // a struct has none
	return strings.Join(slices.DeleteFunc(slices.Clone(order), func(key string) bool { return other[key] == nil }), "")
}

func summary(value any) string {
	switch value := value.(type) {
	case nil:
		return "absent"
	case string:
		return fmt.Sprintf("'%.200s'", value)
	}
	return "present"
}

func TestDiff(t *testing.T) {
	type partition struct {
		Partition  int32
		ProducerID int64
		Metadata   *string
	}
	normalize := func(p ...partition) any {
		return (&session{name: "name", aliases: map[string][]any{}}).normalize("", p)
	}
	got := diff("",
		normalize(partition{0, 5, nil}, partition{1, 5, nil}, partition{2, 5, nil}),
		normalize(partition{1, 7, new("")}, partition{0, 7, nil}, partition{2, 8, nil}, partition{2, 8, nil}))
	want := []string{
		" order: Kafka '[0][1][2]', Highwater '[1][0][2]'",
		"[1].Metadata: Kafka 'null', Highwater ''",
		"[2].ProducerID: Kafka 'producer0', Highwater 'producer1'",
		"[2]': Kafka absent, Highwater present",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
