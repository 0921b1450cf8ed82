package history

import (
	"bytes"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
)

// FuzzRead fuzzes the history decoder.
func FuzzRead(f *testing.F) {
	write := func(ops []*Op) []byte {
		var b bytes.Buffer
		if err := Write(&b, ops); err != nil {
			f.Fatal(err)
		}
		return b.Bytes()
	}
	f.Add(write([]*Op{
		{Kind: Produce, Topic: "a", Invoke: 1, Return: 2, Values: []Value{NewValue(1, 2)}},
		{Kind: Fetch, Topic: "a", Invoke: 3, Records: []Record{{Offset: 1, Value: NewValue(1, 2)}}, Final: true},
	}))
	f.Add([]byte("{}{}{}"))
	histories := fuzz.Decoder[[]*Op]{
		Decode: func(p []byte) ([]*Op, error) { return Read(bytes.NewReader(p)) },
		Encode: write,
		Memory: fuzz.Memory{PerByte: 512}, // the two bytes "{}" decode to a large struct
	}
	f.Fuzz(func(t *testing.T, p []byte) { histories.Check(t, p) })
}
