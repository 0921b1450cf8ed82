package config

import "time"

// Keys of quotas.
const (
	QuotaWindows    = "quota.window.num"
	QuotaWindowSize = "quota.window.size.seconds"
)

func quotaKeys() []Key {
	return []Key{
		{Name: QuotaWindows, Kafka: QuotaWindows, Type: "int", Default: "11",
			Doc: "A client may save up its quota for this many windows less one, and at least for one.",
			set: func(c *Config, v string) error { return parseInt(&c.QuotaWindows, v, 1, 3600) }},
		{Name: QuotaWindowSize, Kafka: QuotaWindowSize, Type: "int", Default: "1",
			Doc: "Length of a quota window, in seconds.",
			set: func(c *Config, v string) error { return parseInt(&c.QuotaWindowSeconds, v, 1, 3600) }},
	}
}

// QuotaBurst returns the time for which a client may save up its quota.
func (c *Config) QuotaBurst() time.Duration {
	return time.Duration(max(c.QuotaWindows-1, 1)*c.QuotaWindowSeconds) * time.Second
}
