package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/highwater-log/highwater/core/metadata"
)

// collectBackups reports nothing for a cluster that has never been backed up. im may be nil.
func collectBackups(to chan<- prometheus.Metric, im *metadata.Image) {
	if im == nil || im.Backups().CompletedMs == 0 {
		return
	}
	age := max(time.Since(time.UnixMilli(im.Backups().CompletedMs)), 0)
	to <- prometheus.MustNewConstMetric(backupAge, prometheus.GaugeValue, age.Seconds())
}
