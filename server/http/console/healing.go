package console

import (
	"time"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/http/gateway"
)

const maxMaintenanceMinutes = 30 * 24 * 60

// setMaintenance pauses self-healing for some minutes, or resumes it if they are 0.
func setMaintenance(r *gateway.Request) (any, error) {
	var body struct {
		Minutes int `json:"minutes"`
	}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	if body.Minutes < 0 || body.Minutes > maxMaintenanceMinutes {
		return nil, gateway.Invalidf("minutes must be 0 to %d, not %d", maxMaintenanceMinutes, body.Minutes)
	}
	var until time.Time
	if body.Minutes > 0 {
		until = time.Now().Add(time.Duration(body.Minutes) * time.Minute)
	}
	return struct{}{}, admin.SetMaintenance(r.Context(), r.Kafka(), until)
}
