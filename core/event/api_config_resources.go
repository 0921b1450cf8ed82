package event

// ListConfigResources lists the resources that can be configured (KIP-1142).
type ListConfigResources struct {
	Types []int8 // empty for all
}

// Descriptor implements Request.
func (*ListConfigResources) Descriptor() Descriptor { return Descriptor{Route: RouteLocal} }

// ErrorReply implements Rejectable.
func (*ListConfigResources) ErrorReply(f Failure) Body {
	return &ListConfigResourcesReply{Code: f.Code}
}

// ListConfigResourcesReply is the response to ListConfigResources.
type ListConfigResourcesReply struct {
	Code      Code
	Resources []ConfigResource // with only Type and Name
}

// CountCodes implements Response.
func (r *ListConfigResourcesReply) CountCodes(c CodeCounter) { c.Count(r.Code) }

func (*ListConfigResources) body()      {}
func (*ListConfigResourcesReply) body() {}
