package fault

// StreamsLimits configures the streams group of a run. Its members are erratic clients.
type StreamsLimits struct {
	Standbys int `json:"standbys"` // streams.num.standby.replicas
}
