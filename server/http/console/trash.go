package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/http/gateway"
)

const listedDeleted = 100

// listDeleted measures the most recently deleted topics.
func listDeleted(r *gateway.Request) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	deleted, err := admin.ListDeleted(ctx, r.Kafka().SeedBrokers()[0], "")
	if err != nil {
		return nil, asRefusal(err)
	}
	slices.Reverse(deleted)
	found := filterRows(r, deleted, listedDeleted, func(d admin.DeletedTopic) string { return d.Name })
	rows := []admin.MeasuredTopic{}
	if len(found.Rows) > 0 {
		rows = admin.MeasureDeleted(ctx, r.Kafka(), found.Rows...)
	}
	for i := range rows {
		rows[i].Unknown = rows[i].Unknown[:min(len(rows[i].Unknown), 1)] // there can be one for each partition
	}
	return listing[admin.MeasuredTopic]{rows, found.Total}, nil
}

// findDeleted returns the deleted topic that had the route's name and an ID.
func findDeleted(r *gateway.Request, id string) (*admin.DeletedTopic, error) {
	name := r.PathValue("topic")
	if err := gateway.CheckID("topic", name); err != nil {
		return nil, err
	}
	deleted, err := admin.ListDeleted(r.Context(), r.Kafka().SeedBrokers()[0], name)
	if err != nil {
		return nil, asRefusal(err)
	}
	if i := slices.IndexFunc(deleted, func(d admin.DeletedTopic) bool { return d.ID == id }); i >= 0 {
		return &deleted[i], nil
	}
	return nil, gateway.Errorf(http.StatusNotFound, "RESOURCE_NOT_FOUND",
		"the trash has no topic %.249q with ID %.30q that %s may describe", name, id, r.Caller.Principal)
}

func undelete(r *gateway.Request) (any, error) {
	var body struct {
		ID          string `json:"id"`
		As          string `json:"as"`
		RetentionMs *int64 `json:"retention_ms"` // nil keeps the topic's own
		DryRun      bool   `json:"dry_run"`
	}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	d, err := findDeleted(r, body.ID)
	if err = cmp.Or(err, gateway.CheckID("as", body.As)); err != nil {
		return nil, err
	}
	const key = "retention.ms"
	configs := map[string]*string{}
	if body.RetentionMs != nil {
		configs[key] = new(strconv.FormatInt(*body.RetentionMs, 10))
	}
	t := &admin.MeasureDeleted(r.Context(), r.Kafka(), *d)[0]
	expired, err := t.CheckRetention(r.Context(), r.Kafka(), configs[key])
	if err != nil {
		return nil, asRefusal(fmt.Errorf("%w: choose a longer retention, or -1 for no limit", err))
	}
	return map[string]any{"expired_offsets": expired},
		admin.Undelete(r.Context(), r.Kafka(), d, body.As, configs, body.DryRun)
}

func purge(r *gateway.Request) (any, error) {
	var body struct {
		ID string `json:"id"`
	}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	d, err := findDeleted(r, body.ID)
	if err != nil {
		return nil, err
	}
	return struct{}{}, admin.Purge(r.Context(), r.Kafka(), d, false)
}
