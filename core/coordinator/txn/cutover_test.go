package txn

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestInitProducer_ReplacesAnIDThatASourceMayHave(t *testing.T) {
	h := newHarness(t)
	h.nextID = 2e12
	h.is("without copies", h.do(initAs(noProducer())), "&{NONE 100 1}")
	h.Apply(&metadata.OriginRecord{Topic: h.topic, Origin: event.Origin{Mirror: "m"}})
	h.is("with a copy", h.do(initAs(noProducer())), "&{NONE 2000000000000 0}")
	h.is("again", h.do(initAs(noProducer())), "&{NONE 2000000000000 1}")
}
