package log

import (
	"reflect"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/record"
)

// Each setting may be left out, and none may be negative.
func TestSettings_WithoutEachField(t *testing.T) {
	for field := range reflect.TypeFor[Settings]().Fields() {
		s := Settings{SegmentBytes: 1 << 20, SegmentMs: 1000, IndexInterval: 1, EarlyRolls: 1}
		value := reflect.ValueOf(&s).Elem().FieldByIndex(field.Index)
		if value.IsZero() {
			t.Fatalf("%s has no rule: give it a safe zero value or a check, and set it in this test", field.Name)
		}
		value.SetZero()
		l, size := New(s, 0), int64(0)
		for offset := range int64(3) {
			builder := record.NewBuilder()
			builder.BaseOffset = offset
			builder.Add(offset, nil, nil)
			b := builder.Build()
			if l.NeedsRoll(int64(len(b)), offset) {
				t.Errorf("without %s, the log rolls at offset %d, want one segment", field.Name, offset)
			}
			l.Append(b)
			if _, pos := l.Locate(offset); pos != size {
				t.Errorf("without %s, offset %d is at byte %d, want %d", field.Name, offset, pos, size)
			}
			size += int64(len(b))
		}
		value.SetInt(-1)
		violation.Expect(t, "L-9", func() { New(s, 0) })
	}
	violation.Expect(t, "L-9", func() { New(Settings{}, -1) })
}
