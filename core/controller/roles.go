package controller

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// checkRoles returns why a node cannot register without the broker role, or "".
func checkRoles(im *metadata.Image, r *event.RegisterBroker) string {
	if b := (metadata.Broker{Endpoints: r.Endpoints}); !b.ControllerOnly() {
		return ""
	}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if !slices.Contains(p.Replicas, r.Broker) {
				continue
			}
			remedy := fmt.Sprintf("Start it with the broker role and run 'highwater cluster drain %d'", r.Broker)
			if t.IsDeleted() {
				remedy = "That topic is deleted: run 'highwater topic purge " + t.ClientName() + "'"
			}
			return fmt.Sprintf("node %d has process.roles=controller, but hosts a replica of %s-%d. %s first",
				r.Broker, t.Name, p.Number, remedy)
		}
	}
	return ""
}
