package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
)

// Metrics of tiered storage.
var (
	tierLag = metric("tier_upload_lag_bytes",
		"Bytes of led partitions that are due for upload, but not yet committed to remote storage.", "shard")
	tierBytes = metric("tier_remote_bytes", "Bytes of record batches of led partitions in remote storage.",
		"shard")
	tierUploaded   = metric("tier_uploaded_bytes_total", "Bytes written to remote storage.", "shard")
	tierDownloaded = metric("tier_downloaded_bytes_total", "Bytes read from remote storage.", "shard")
	tierRequests   = metric("tier_requests_total", "Requests to remote storage.", "shard", "operation")
	tierErrors     = metric("tier_request_errors_total",
		"Requests to remote storage that failed, after their immediate retries.", "shard", "operation")
	tierBadObjects = metric("tier_bad_objects_total", "Reads that found a remote object missing or corrupt.", "shard")
	tierCache      = metric("tier_cache_bytes", "Bytes of remote data in memory or being loaded.", "shard")
	tierProblems   = metric("tier_problems",
		"Led partitions whose uploads or remote reads fail, plus one if the store is unusable.", "shard")
)

func collectTier(to chan<- prometheus.Metric, s *tier.Stats, worker string) {
	gauge(to, tierLag, s.PendingBytes, worker)
	gauge(to, tierBytes, s.RemoteBytes, worker)
	gauge(to, tierCache, s.CacheBytes, worker)
	gauge(to, tierProblems, s.Problems, worker)
	counter(to, tierUploaded, s.UploadedBytes, worker)
	counter(to, tierDownloaded, s.LoadedBytes, worker)
	counter(to, tierBadObjects, s.BadObjects, worker)
	for op := range event.NumObjectOps {
		counter(to, tierRequests, s.Requests[op], worker, op.String())
		counter(to, tierErrors, s.Errors[op], worker, op.String())
	}
}
