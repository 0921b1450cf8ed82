package api

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DescribeConfigs (key 32), versions 1 to 4.
//
//	v1   source of each value, synonyms (KIP-226)
//	v2   no change in layout
//	v3   type and documentation of each key (KIP-569)
//	v4   flexible
//
// Null keys select all keys of a resource; an empty list selects none. Password values are never returned. Duplicate
// resources get one result.
var describeConfigs = handler{
	key:    kafka.KeyDescribeConfigs,
	decode: decodeDescribeConfigs,
	encode: encodeDescribeConfigs,
}

func decodeDescribeConfigs(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.DescribeConfigsRequest)
	req.Resources = deduplicate(req.Resources, compareResources)
	body := &event.DescribeConfigs{Resources: make([]event.ConfigResource, len(req.Resources))}
	for i := range req.Resources {
		from := &req.Resources[i]
		body.Resources[i] = event.ConfigResource{
			Type: int8(from.ResourceType), Name: from.ResourceName, Keys: from.ConfigNames,
			All: from.ConfigNames == nil,
		}
	}
	return body, nil
}

// compareResources orders resources for deduplication. Null keys (all) differ from an empty list (none).
func compareResources(a, b *kmsg.DescribeConfigsRequestResource) int {
	switch all := a.ConfigNames == nil; {
	case all && b.ConfigNames != nil:
		return -1
	case !all && b.ConfigNames == nil:
		return 1
	}
	return cmp.Or(cmp.Compare(a.ResourceType, b.ResourceType), strings.Compare(a.ResourceName, b.ResourceName),
		slices.Compare(a.ConfigNames, b.ConfigNames))
}

func encodeDescribeConfigs(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req := p.request.(*kmsg.DescribeConfigsRequest)
	results := as[*event.DescribeConfigsReply](p, reply).Resources
	p.checkCount(len(results), len(req.Resources))
	resp := response(p, kmsg.NewPtrDescribeConfigsResponse)
	resp.Resources = make([]kmsg.DescribeConfigsResponseResource, len(results))
	items := len(results)
	for i := range results {
		from, to := &results[i], kmsg.NewDescribeConfigsResponseResource()
		to.ErrorCode, to.ErrorMessage = int16(from.Code), text(from.Reason)
		to.ResourceType, to.ResourceName = req.Resources[i].ResourceType, req.Resources[i].ResourceName
		to.Configs = make([]kmsg.DescribeConfigsResponseResourceConfig, len(from.Configs))
		items += len(from.Configs)
		for j := range from.Configs {
			to.Configs[j] = describedConfig(req, &from.Configs[j])
		}
		resp.Resources[i] = to
	}
	return p.reply(resp, items)
}

func describedConfig(req *kmsg.DescribeConfigsRequest, c *event.Config) kmsg.DescribeConfigsResponseResourceConfig {
	to := kmsg.NewDescribeConfigsResponseResourceConfig()
	to.Name, to.ReadOnly = c.Key, c.ReadOnly
	to.Source, to.ConfigType = kmsg.ConfigSource(c.Source), kmsg.ConfigType(c.Type)
	to.Value, to.IsSensitive = redactedValue(c)
	if req.IncludeDocumentation {
		to.Documentation = text(c.Doc)
	}
	if !req.IncludeSynonyms {
		return to
	}
	for i := range c.Synonyms {
		s := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
		s.Name, s.Source = c.Synonyms[i].Key, kmsg.ConfigSource(c.Synonyms[i].Source)
		if !to.IsSensitive {
			s.Value = &c.Synonyms[i].Value
		}
		to.ConfigSynonyms = append(to.ConfigSynonyms, s)
	}
	return to
}

// redactedValue returns c's value, or nil and true if it is sensitive.
func redactedValue(c *event.Config) (value *string, sensitive bool) {
	if c.Type == event.ConfigTypePassword {
		return nil, true
	}
	return &c.Value, false
}
