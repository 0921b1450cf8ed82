package scenario

import (
	"cmp"
	"math"
	"strconv"

	"github.com/highwater-log/highwater/core/metadata"
)

// Erratic runs clients that use every coordinator.
type Erratic struct{ Base }

// Configure implements Scenario.
func (*Erratic) Configure(c *BrokerConfig) {
	limits := c.Header.Erratic
	c.SetGroupCoordinator()
	c.SetTransactionCoordinator()
	c.SetShareGroups()
	if c.Header.ACLs {
		c.Set(metadata.AllowEveryone, strconv.FormatBool(limits.AllowEveryone))
	}
	if most := c.Header.MaxMembers(); most < math.MaxInt32 {
		for _, key := range []string{metadata.GroupMaxSize, metadata.ConsumerMaxSize, metadata.ShareMaxSize} {
			c.SetInt(key, int64(most))
		}
	}
	c.FirstProducerEpoch = cmp.Or(limits.FirstEpoch, c.FirstProducerEpoch)
	if limits.OffsetsRetentionMs != 0 && c.Start.Background {
		c.OffsetsRetentionMs = limits.OffsetsRetentionMs
		c.Set(metadata.OffsetsRetentionCheck, "150")
	}
	if limits.IDExpirationMs != 0 && c.Start.Background {
		c.SetInt(metadata.TransactionalIDExpiration, limits.IDExpirationMs)
	}
}
