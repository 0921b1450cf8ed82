package load

import (
	"slices"
	"testing"
)

func TestConsumer_RotatesPartitionsAfterAFullResponse(t *testing.T) {
	for _, tt := range []struct {
		responseBytes int
		want          []int32
	}{
		{partitionBytes, []int32{0, 1, 2, 3}},
		{fetchBytes, []int32{3, 2, 0, 1}},
	} {
		c := &consumer{plan: &Plan{Topic: "t"}, opts: &ConsumeOptions{}}
		for partition, servedBy := range []int32{2, 2, 1, 0} {
			c.cursors = append(c.cursors, &cursor{partition: int32(partition), end: 1, servedBy: servedBy})
		}
		c.updateRequest(tt.responseBytes)
		var got []int32
		for _, p := range c.cursors {
			got = append(got, p.partition)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("after a response of %d bytes, the order is %v, want %v", tt.responseBytes, got, tt.want)
		}
	}
}
