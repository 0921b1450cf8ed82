package controller

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// findKeptAccess unregisters a broker, with and without node certificates, and admits it again.
func findKeptAccess() (failures []string) {
	for _, certified := range []bool{false, true} {
		c := controller()
		c.cfg.NodeCertificates = certified
		im := Draft(cluster(3), c.Fence(cluster(3), 3, true))
		check := func(when string, want bool) {
			if im.IsRemoved(3) != want || im.IsRemoved(2) || im.IsRemoved(4) {
				failures = append(failures, fmt.Sprintf("certificates %t, %s: want removed=%t", certified, when, want))
			}
		}
		alter := func(replace bool, ops ...event.ConfigOp) {
			records, _ := c.AlterConfigs(im, &event.AlterConfigs{
				Replace:   replace,
				Resources: []event.ConfigAlteration{{Type: event.ResourceBroker, Name: "3", Ops: ops}},
			})
			im = Draft(im, records)
		}
		check("fenced", false)
		records, _ := c.UnregisterBroker(im, &event.UnregisterBroker{Broker: 3})
		im = Draft(im, records)
		check("unregistered", certified)
		alter(true)
		check("its configs replaced", certified)
		alter(false, event.ConfigOp{Op: event.ConfigDelete, Key: metadata.CordonedDirs})
		check("admitted", false)
	}
	return failures
}

func TestUnregisterBroker_RevokesItsCertificate(t *testing.T) {
	for _, failure := range findKeptAccess() {
		t.Error(failure)
	}
}
