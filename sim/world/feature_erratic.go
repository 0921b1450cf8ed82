package world

import (
	"math"
	"strconv"

	"github.com/highwater-log/highwater/core/metadata"
)

// erraticFeature runs clients that use every coordinator.
type erraticFeature struct{ featureDefaults }

func (*erraticFeature) configure(c *brokerSetup) {
	limits := c.header.Erratic
	c.configureGroupCoordinator()
	c.configureTransactionCoordinator()
	c.configureShareGroups()
	if c.header.ACLs {
		c.set(metadata.AllowEveryone, strconv.FormatBool(limits.AllowEveryone))
	}
	if most := c.header.MaxMembers(); most < math.MaxInt32 {
		for _, key := range []string{metadata.GroupMaxSize, metadata.ConsumerMaxSize, metadata.ShareMaxSize} {
			c.setInt(key, int64(most))
		}
	}
	if limits.FirstEpoch != 0 {
		c.FirstProducerEpoch = limits.FirstEpoch
	}
	if limits.OffsetsRetentionMs != 0 && c.background {
		c.OffsetsRetentionMs = limits.OffsetsRetentionMs
		c.set(metadata.OffsetsRetentionCheck, "150")
	}
	if limits.IDExpirationMs != 0 && c.background {
		c.setInt(metadata.TransactionalIDExpiration, limits.IDExpirationMs)
	}
}
