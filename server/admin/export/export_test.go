package export

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/server/admin"
)

func TestAccept_OmitsAddressesUsersAndPaths(t *testing.T) {
	for key, value := range map[string]string{
		"remote.storage.url": "s3://bucket/prefix", "super.users": "User:admin", "cordoned.log.dirs": "/data/1",
		"listeners": "PLAINTEXT://b1:9092",
	} {
		var r Result
		var c admin.BrokerConfig
		c.Key, c.Value = key, &value
		if r.accept(&c) || !slices.Equal(r.Omitted, []string{key}) {
			t.Errorf("%s is exported, or is not among the omitted keys %v", key, r.Omitted)
		}
	}
}
