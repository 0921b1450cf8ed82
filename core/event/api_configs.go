package event

// ConfigEntry is one key and value; a null value is the empty string with Null set.
type ConfigEntry struct {
	Key   string `wire:"1"`
	Value string `wire:"2"`
	Null  bool   `wire:"3"`
}

// Kinds of configuration resources (Kafka's ConfigResource.Type).
const (
	ResourceTopic         int8 = 2
	ResourceBroker        int8 = 4
	ResourceBrokerLogger  int8 = 8
	ResourceClientMetrics int8 = 16
	ResourceGroup         int8 = 32
)

// AlterConfigs changes dynamic configuration, atomically per resource. With Replace, every Op is ConfigSet and keys
// that are not listed are removed.
//
//wire:message
type AlterConfigs struct {
	Resources    []ConfigAlteration `wire:"1"`
	Replace      bool               `wire:"2"`
	ValidateOnly bool               `wire:"3"`
}

// Descriptor implements Request.
func (*AlterConfigs) Descriptor() Descriptor {
	return Descriptor{
		Route:         RouteController,
		Timeout:       DefaultTimeout,
		TimeoutReason: "The request timed out, but the configuration may still be changed.",
	}
}

// ErrorReply implements Rejectable.
func (r *AlterConfigs) ErrorReply(f Failure) Body {
	reply := &AlterConfigsReply{}
	for _, item := range r.Resources {
		reply.Resources = append(reply.Resources, ConfigAlterationReply{Type: item.Type, Name: item.Name})
	}
	return failed(reply, f)
}

// ConfigAlteration holds the changes to one resource. Name is a topic name, a broker ID, or "" for the cluster-wide
// broker defaults.
type ConfigAlteration struct {
	Type int8       `wire:"1"`
	Name string     `wire:"2"`
	Ops  []ConfigOp `wire:"3"`
}

// ConfigOp changes one key. A null value is valid only with ConfigDelete.
type ConfigOp struct {
	Op    int8   `wire:"1"`
	Key   string `wire:"2"`
	Value string `wire:"3"`
	Null  bool   `wire:"4"`
}

// Operations on a configuration (KIP-339). The last two are for lists.
const (
	ConfigSet      int8 = 0
	ConfigDelete   int8 = 1
	ConfigAppend   int8 = 2
	ConfigSubtract int8 = 3
)

// AlterConfigsReply is the response to AlterConfigs.
//
//wire:message
type AlterConfigsReply struct {
	Resources []ConfigAlterationReply `wire:"1"`
}

// CountCodes implements Response.
func (r *AlterConfigsReply) CountCodes(c CodeCounter) {
	for i := range r.Resources {
		c.Count(r.Resources[i].Code)
	}
}

// Fail implements ControllerReply.
func (r *AlterConfigsReply) Fail(f Failure) {
	for i := range r.Resources {
		r.Resources[i].Code, r.Resources[i].Reason = f.Code, f.Reason
	}
}

// ConfigAlterationReply is the outcome for one resource.
type ConfigAlterationReply struct {
	Code   Code   `wire:"1"`
	Reason string `wire:"2"`
	Type   int8   `wire:"3"`
	Name   string `wire:"4"`
}

// Sources and types of configuration values, as in Kafka's DescribeConfigsResponse.
const (
	SourceTopic         int8 = 1
	SourceBroker        int8 = 2
	SourceAllBrokers    int8 = 3 // DYNAMIC_DEFAULT_BROKER_CONFIG
	SourceStaticBroker  int8 = 4
	SourceDefault       int8 = 5
	SourceBrokerLogger  int8 = 6
	SourceClientMetrics int8 = 7
	SourceGroup         int8 = 8
	ConfigTypeBoolean   int8 = 1
	ConfigTypeString    int8 = 2
	ConfigTypeInt       int8 = 3
	ConfigTypeShort     int8 = 4
	ConfigTypeLong      int8 = 5
	ConfigTypeDouble    int8 = 6
	ConfigTypeList      int8 = 7
	ConfigTypeClass     int8 = 8
	ConfigTypePassword  int8 = 9
	ConfigSourceUnknown int8 = 0
)

// Config is a configuration value and its source.
type Config struct {
	Key      string          `wire:"1"`
	Value    string          `wire:"2"`
	Source   int8            `wire:"3"`
	Type     int8            `wire:"4"`
	ReadOnly bool            `wire:"5"`
	Doc      string          `wire:"-"`
	Synonyms []ConfigSynonym `wire:"-"`
}

// ConfigSynonym is one source of a value. Synonyms are listed in order of precedence.
type ConfigSynonym struct {
	Key, Value string
	Source     int8
}

// DescribeConfigs reads configurations.
type DescribeConfigs struct{ Resources []ConfigResource }

// Descriptor implements Request.
func (*DescribeConfigs) Descriptor() Descriptor {
	return Descriptor{Route: RouteLocal}
}

// ConfigResource selects the keys of one resource; nil Keys means all.
type ConfigResource struct {
	Type int8
	Name string
	Keys []string
	All  bool
}

// DescribeConfigsReply is the response to DescribeConfigs.
type DescribeConfigsReply struct{ Resources []ConfigResourceReply }

// CountCodes implements Response.
func (r *DescribeConfigsReply) CountCodes(c CodeCounter) {
	for i := range r.Resources {
		c.Count(r.Resources[i].Code)
	}
}

// ConfigResourceReply is one resource's values, in key order.
type ConfigResourceReply struct {
	Code    Code
	Reason  string
	Type    int8
	Name    string
	Configs []Config
}

func (*DescribeConfigs) body()      {}
func (*DescribeConfigsReply) body() {}
