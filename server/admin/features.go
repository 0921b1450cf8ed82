package admin

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// Levels is the finalized feature level of a cluster, and what its unfenced brokers support.
type Levels struct {
	Finalized event.Level   `json:"finalized"`
	Brokers   []BrokerLevel `json:"brokers"`
}

// BrokerLevel is the newest feature level of a broker's release.
type BrokerLevel struct {
	ID        int32       `json:"id"`
	Supported event.Level `json:"supported"`
}

// DescribeLevels asks every unfenced broker for its feature levels.
func DescribeLevels(ctx context.Context, cl *kgo.Client) (Levels, error) {
	levels := Levels{Finalized: event.BaseLevel}
	all, err := kadm.NewClient(cl).ApiVersions(ctx)
	for _, v := range all.Sorted() {
		if v.Err != nil {
			return levels, fmt.Errorf("broker %d: %w", v.NodeID, v.Err)
		}
		b := BrokerLevel{ID: v.NodeID, Supported: event.BaseLevel}
		for _, f := range v.Raw().SupportedFeatures {
			if f.Name == event.LevelFeature {
				b.Supported = event.Level(f.MaxVersion)
			}
		}
		for _, f := range v.Raw().FinalizedFeatures {
			if f.Name == event.LevelFeature {
				levels.Finalized = max(levels.Finalized, event.Level(f.MaxVersionLevel))
			}
		}
		levels.Brokers = append(levels.Brokers, b)
	}
	return levels, err
}

// Finalize raises the cluster's feature level, or with dryRun only checks that it could.
func Finalize(ctx context.Context, cl *kgo.Client, level event.Level, dryRun bool) error {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.ValidateOnly, req.FeatureUpdates = dryRun, []kmsg.UpdateFeaturesRequestFeatureUpdate{{
		Feature: event.LevelFeature, MaxVersionLevel: int16(level), UpgradeType: event.FeatureUpgrade,
	}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return ResponseError(resp.ErrorCode, resp.ErrorMessage)
}
