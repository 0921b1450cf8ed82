package registry

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/highwater-log/highwater/core/fair"
)

// writerSeparator precedes the writer's digest in a write identifier. Readers that do not know of it see only a longer
// identifier, and an entry without it counts against no principal.
const writerSeparator = "@"

// writerDigest returns a short name for a principal, which the log keeps with each entry that the principal writes.
func writerDigest(principal string) string {
	digest := sha256.Sum256([]byte(principal))
	return fmt.Sprintf("%x", digest[:8])
}

// writerOf returns the digest in a write identifier, or "".
func writerOf(write string) string {
	_, digest, _ := strings.Cut(write, writerSeparator)
	return digest
}

// checkCapacity refuses c's changes if the registry, or the caller's share of it, is full.
func (c *call) checkCapacity() error {
	config, principal := &c.registry.config, c.Caller.Principal
	share := fair.Whole
	if config.Share != nil {
		share = config.Share()
	}
	shortage, err := c.st.shortage(share, principal, config.MemoryBytes/2, c.changes)
	if err != nil || shortage.Count == 0 {
		return err
	}
	if config.Shortage != nil {
		config.Shortage("bytes of schemas", shortage)
	}
	if share.Limits(principal) && shortage.Used < shortage.Limit {
		return errorf(codeNotPermitted, "%s holds %d of the registry's %d bytes, and the change exceeds its share: "+
			"delete subjects permanently, or raise memory.max.bytes or %s.", principal, shortage.Held, shortage.Limit,
			fair.ShareConfig)
	}
	return errorf(codeNotPermitted, "The registry has reached its limit of %d bytes: delete subjects "+
		"permanently, or raise memory.max.bytes.", shortage.Limit)
}

// shortage returns the zero Shortage if principal may make changes. Without a share, the last change may exceed limit.
func (s *state) shortage(
	share fair.Share, principal string, limit int64, changes []change,
) (shortage fair.Shortage, _ error) {
	held, needed := s.bytesBy[writerDigest(principal)], int64(1)
	if share.Limits(principal) {
		for _, c := range changes {
			value, err := json.Marshal(c.value)
			if err != nil {
				return shortage, err
			}
			needed += max(int64(len(value))-s.live.get(c.entry).size, 0)
		}
	}
	if needed > share.Room(principal, limit, s.bytes, held) {
		shortage.Record(principal, limit, s.bytes, held)
	}
	return shortage, nil
}
