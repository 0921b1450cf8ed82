package history

import (
	"bytes"
	"reflect"
	"strings"
	"testing"
)

func TestReadInvertsWrite(t *testing.T) {
	ops := []*Op{
		{Client: 3, N: 1, Kind: Produce, Topic: "a", Partition: 2, Invoke: 5, Return: 9, Outcome: OK, Acks: -1,
			Attempts: 2, Values: []Value{NewValue(3, 0), NewValue(3, 1)}, Offset: 40, PID: 1000, Sequence: 7},
		{Client: 0, Kind: Fetch, Topic: "a", Invoke: 6, Outcome: Unknown, Offset: 38},
		{
			Client: 0, N: 1, Kind: Fetch, Topic: "a", Invoke: 7, Return: 8, Outcome: OK,
			Records: []Record{{Offset: 38, Value: Foreign}}, HighWatermark: 39,
		},
	}
	var b bytes.Buffer
	if err := Write(&b, ops); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(b.String(), "\n"); n != len(ops) {
		t.Fatalf("got %d lines, want one per operation", n)
	}
	got, err := Read(&b)
	if err != nil || !reflect.DeepEqual(got, ops) {
		t.Fatalf("%v\n%+v", err, got)
	}
	if _, err := Read(strings.NewReader(`{"client":1,"colour":2}`)); err == nil {
		t.Fatal("an unknown field is accepted")
	}
}

func TestValue_IdentifiesWriter(t *testing.T) {
	v := NewValue(12, 1<<33)
	if v.Client() != 12 || v.Number() != 1<<33 || v == Foreign || NewValue(0, 0) == Foreign || Foreign.Client() != -1 {
		t.Fatal(v)
	}
}

func TestParseValue_DetectsEveryCorruptByte(t *testing.T) {
	for _, v := range []Value{NewValue(0, 0), NewValue(3, 17), NewValue(12, 123456)} {
		for _, size := range []int{0, 1, 8, 9, 100} {
			p := v.Append(nil, size)
			if got := ParseValue(p); got != v || len(p) < size {
				t.Fatalf("%s in %d bytes is read as %s", v, len(p), got)
			}
			for i := range p {
				p[i] ^= 1
				if got := ParseValue(p); got == v {
					t.Fatalf("%s still parses with byte %d of %d corrupted", v, i, len(p))
				}
				p[i] ^= 1
			}
		}
	}
	for _, junk := range []string{"", "|", "c|", "c-|", "c1|", "cx-1|", "record"} {
		if got := ParseValue([]byte(junk)); got != Foreign {
			t.Errorf("%q is read as %s", junk, got)
		}
	}
}
