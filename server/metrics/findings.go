package metrics

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// Metrics of the health checks.
var (
	findings = metric(strings.TrimPrefix(finding.Metric, "highwater_"),
		"Objects that a finding or warning of `cluster status` concerns, or 0.", "finding")
	credentialExpiry = metric("credential_expiry_timestamp_seconds",
		"Unix time of the first expiry among the certificates and tokens that a listener or mirror needs.", "used_by")
)

func (f Gauges) collectFindings(to chan<- prometheus.Metric) {
	for kind, count := range f.Findings {
		gauge(to, findings, count, kind.ID)
	}
	for user, expiry := range f.CredentialExpiries {
		gauge(to, credentialExpiry, expiry.Unix(), user)
	}
}
