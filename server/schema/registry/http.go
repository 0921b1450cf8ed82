package registry

import (
	"cmp"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/schema"
)

const maxSubjectBytes = 512

// route is a request of the REST API.
type route struct {
	pattern string
	// op is required on the subject in the path. Without one, any but Describe is required on the cluster.
	op     event.ACLOperation
	params string // the query parameters that it has, separated by spaces
	handle handler
}

const (
	subjectPath = "/subjects/{subject}"
	versionPath = subjectPath + "/versions/{version}"
)

func (g *Registry) routes() []route {
	const (
		read, configure = event.ACLDescribe, event.ACLAlterConfigs

		paging     = " offset limit"
		formatting = " format referenceFormat fetchMaxId findTags"
		// A version needs no hint at its subject, but franz-go repeats the one with which it has asked for an ID.
		ofVersion = "deleted subject"
		versions  = subjectPath + "/versions"
	)
	release := map[string]string{"version": g.config.Version, "commitId": g.config.Revision}
	routes := []route{
		{"GET /v1/metadata/id", read, "", getClusterID},
		{"GET /v1/metadata/version", read, "", constant(release)},
		{"GET /contexts", read, "contextPrefix" + paging, fresh(listContexts)},
		{"DELETE /contexts/{name}", configure, "", updating(deleteContext)},
		{"GET /schemas/types", read, "", constant([]string{schema.JSON, schema.Protobuf, schema.Avro})},
		{
			"GET /schemas", read, "subjectPrefix aliases deleted latestOnly ruleType resourceType associationType " +
				"lifecycle" + formatting + paging, fresh(listSchemas),
		},
		{"GET /schemas/ids/{id}", read, "subject" + formatting, cached(getSchema)},
		{"GET /schemas/ids/{id}/schema", read, "subject format", textOnly(cached(getSchema))},
		{"GET /schemas/ids/{id}/subjects", read, "subject deleted" + paging, fresh(listSchemaSubjects)},
		{"GET /schemas/ids/{id}/versions", read, "subject deleted" + paging, fresh(listSchemaVersions)},
		{"GET /schemas/guids/{guid}", read, "subject" + formatting, cached(getSchema)},
		{"GET /schemas/guids/{guid}/ids", read, "", fresh(listSchemaIDs)},
		{"GET /subjects", read, "subjectPrefix deleted deletedOnly" + paging, fresh(listSubjects)},
		{"GET " + versions, read, "deleted deletedOnly deletedAsNegative" + paging, fresh(listVersions)},
		{"GET " + subjectPath + "/metadata", read, "key value deleted" + formatting, fresh(getByMetadata)},
		{"GET " + versionPath, read, ofVersion + formatting, fresh(getVersion)},
		{"GET " + versionPath + "/schema", read, ofVersion + " format", textOnly(fresh(getVersion))},
		{"GET " + versionPath + "/referencedby", read, "deleted" + paging, fresh(listReferrers)},
		{"POST " + subjectPath, read, "normalize deleted" + formatting, fresh(limited(lookUp))},
		{"POST /compatibility" + versions, read, "normalize verbose", fresh(limited(testCompatibility))},
		{"POST /compatibility" + versionPath, read, "normalize verbose", fresh(limited(testCompatibility))},
		{"POST " + versions, event.ACLWrite, "normalize force deleted" + formatting, updating(register)},
		{"DELETE " + subjectPath, event.ACLDelete, "permanent", updating(deleteSubject)},
		{"DELETE " + versionPath, event.ACLDelete, "permanent", updating(deleteVersion)},
	}
	for _, scope := range []string{"", "/{subject}"} {
		routes = append(routes, []route{
			{"GET /config" + scope, read, "defaultToGlobal", fresh(getConfig)},
			{"PUT /config" + scope, configure, "", updating(putConfig)},
			{"DELETE /config" + scope, configure, "", updating(deleteConfig)},
			{"GET /mode" + scope, read, "defaultToGlobal", fresh(getMode)},
			{"PUT /mode" + scope, configure, "force", updating(putMode)},
			{"DELETE /mode" + scope, configure, "recursive", updating(deleteMode)},
		}...)
	}
	for _, pattern := range []string{
		"POST /associations", "PUT /associations", "PUT /associations/resources/{id}", "POST /associations:batchMutate",
	} {
		refusal := refuse("Associating a subject with a topic", "use a subject name strategy")
		routes = append(routes, route{pattern, read, "context dryRun", refusal})
	}
	return append(routes, []route{
		{"POST " + versionPath + "/tags", read, "", refuse("Editing tags", tagsRemedy)},
		{"POST /exporters", read, "", refuse("Exporting schemas", "let a mirror in the target copy them")},
		{
			"POST /dek-registry/v1/keks", read, "testSharing",
			refuse("Storing encryption keys", "use a registry that does"),
		},
	}...)
}

// Mount adds the REST API to gw.
func (g *Registry) Mount(gw *gateway.Gateway) {
	for _, rt := range g.routes() {
		method, path, _ := strings.Cut(rt.pattern, " ")
		params := strings.Fields(rt.params)
		if rt.op == event.ACLDescribe {
			params = slices.Compact(slices.Sorted(slices.Values(append(params, readParams...))))
		}
		serve := func(w http.ResponseWriter, r *gateway.Request) error {
			c := &call{Request: r, registry: g, op: rt.op, aboutSchemas: strings.Contains(path, subjectPath)}
			result, err := c.serve(rt.handle, params)
			return respond(w, result, err)
		}
		for _, prefix := range []string{"", "/contexts/{context}"} {
			gw.Handle(method+" "+prefix+path, serve)
			gw.Handle(method+" "+prefix+path+"/{$}", serve)
		}
	}
}

// call is a request and the state in which it is served.
type call struct {
	*gateway.Request
	registry *Registry
	op       event.ACLOperation
	// aboutSchemas is set if the path names a subject for its schemas, and not for its settings.
	aboutSchemas bool
	context      string // that the path starts with
	named        string // the full name of the subject in the path, or else context
	subject      string // named, or the subject of which that is an alias
	format       string // in which to return schemas
	query        url.Values
	body         []byte
	st           *state
	changes      []change
}

// handler returns a value to send as JSON, a plainText, or nil for no content.
type handler func(*call) (any, error)

type plainText string

// checkScope checks the full name of a subject or a context.
func checkScope(name string) error {
	if len(name) > maxSubjectBytes || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return errorf(codeInvalidSubject, "Subject %.100q is invalid: use up to %d bytes of UTF-8, without "+
			"control characters.", name, maxSubjectBytes)
	}
	return nil
}

// checkSubject checks the full name of a subject.
func checkSubject(name string) error {
	if isContext(name) || schema.ContextOf(name) == globalContext {
		return errorf(codeInvalidSubject, "Subject %.100q cannot have schemas: use NAME, or :.CONTEXT:NAME with "+
			"another context than %s.", name, globalContext)
	}
	return checkScope(name)
}

func (c *call) serve(h handler, params []string) (_ any, err error) {
	if name := c.PathValue("context"); strings.Contains(strings.Trim(name, ":"), ":") {
		return nil, errorf(codeBadRequest, "Context %.100q is invalid: remove the colon.", name)
	}
	c.context = schema.ContextNamed(c.PathValue("context"))
	c.named = schema.Qualify(c.context, c.PathValue("subject"))
	check := checkScope
	if c.aboutSchemas {
		check = checkSubject
	}
	c.query, err = checkQuery(c.URL.Query(), params)
	if err := cmp.Or(check(c.named), err); err != nil {
		return nil, err
	}
	c.format = strings.ToLower(c.param("format"))
	if !isContext(c.named) || c.op != event.ACLDescribe {
		if err := c.require(c.op, c.named); err != nil {
			return nil, err
		}
	}
	c.body, err = c.ReadBody()
	if err != nil {
		return nil, err
	}
	if c.Method != http.MethodPost && c.Method != http.MethodPut && len(schema.UnknownFields[struct{}](c.body)) > 0 {
		return nil, errorf(codeBadRequest, "A %s request has no body: send its options in the query.", c.Method)
	}
	return h(c)
}

func respond(w http.ResponseWriter, result any, err error) error {
	status := http.StatusOK
	if e, ok := errors.AsType[*apiError](err); ok {
		result, status = e, e.status()
	} else if err != nil {
		return err
	}
	if result == nil {
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
	w.Header().Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	w.WriteHeader(status)
	// Writes fail only if the client has disconnected.
	if text, ok := result.(plainText); ok {
		_, _ = w.Write([]byte(text))
	} else {
		_ = json.NewEncoder(w).Encode(result)
	}
	return nil
}

func constant(v any) handler { return func(*call) (any, error) { return v, nil } }

func unsupported(feature, remedy string) error {
	return errorf(codeNotPermitted, "%s is not supported: %s.", feature, remedy)
}

func refuse(feature, remedy string) handler {
	return func(*call) (any, error) { return nil, unsupported(feature, remedy) }
}

// serveIn calls h with a state.
func (c *call) serveIn(st *state, h handler) (any, error) {
	c.st, c.subject, c.changes = st, c.named, nil
	if target := st.target(c.named); c.aboutSchemas && target != c.named {
		if err := c.require(c.op, target); err != nil {
			return nil, err
		}
		c.subject = target
	}
	return h(c)
}

// fresh serves from the latest state.
func fresh(h handler) handler {
	return func(c *call) (any, error) {
		st, err := c.registry.store.sync(c.Context(), time.Now())
		if err != nil {
			return nil, err
		}
		return c.serveIn(st, h)
	}
}

// cached tries the local state first, so that consumers keep working while the topic has no leader.
func cached(h handler) handler {
	return func(c *call) (any, error) {
		if result, err := c.serveIn(c.registry.store.current.Load(), h); err == nil {
			return result, nil
		}
		return fresh(h)(c)
	}
}

// limited runs only a few handlers at a time.
func limited(h handler) handler {
	return func(c *call) (any, error) {
		if err := c.registry.working.Acquire(c.Context(), c.Caller.Principal, 1); err != nil {
			return nil, err
		}
		defer c.registry.working.Release(c.Caller.Principal, 1)
		return h(c)
	}
}

// updating commits the changes that h makes. It calls h again after a conflict.
func updating(h handler) handler {
	return func(c *call) (any, error) {
		result, err := c.registry.store.update(c.Context(), c.Caller.Principal, func(st *state) (any, []change, error) {
			result, err := c.serveIn(st, h)
			if err == nil && len(c.changes) > 0 && c.Method != http.MethodDelete {
				err = c.checkCapacity()
			}
			return result, c.changes, err
		})
		if err == nil && len(c.changes) > 0 {
			line := slog.NewRecord(time.Now(), slog.LevelInfo, "audit: change", 0)
			line.Add("principal", c.Caller.Principal, "host", c.Caller.Host, "request", "SchemaRegistry",
				"detail", c.Method+" "+c.URL.RequestURI())
			_ = c.registry.config.Log.Handler().Handle(c.Context(), line) // at any logging.level
		}
		return result, err
	}
}

func textOnly(h handler) handler {
	return func(c *call) (any, error) {
		result, err := h(c)
		s, _ := result.(schemaResponse)
		return plainText(s.Text), err
	}
}

// resource returns the resource whose ACLs cover a subject or a context. Kafka has no resource type for subjects.
// The ACLs of a topic do not reach into other contexts than its own, which may belong to another environment.
func (g *Registry) resource(subject string) (event.ACLResource, string) {
	context, name := schema.SplitSubject(subject)
	switch topic := topicOf(name); {
	case name == "":
		return event.ACLCluster, event.ACLClusterName
	case context == defaultContext || context == g.topicContext(topic):
		return event.ACLTopic, topic
	default:
		return event.ACLTopic, context + topic
	}
}

func (c *call) require(op event.ACLOperation, subject string) error {
	kind, name := c.registry.resource(subject)
	allowed := c.Allowed(kind, name, op)
	// A topic's owner chooses its context, which must neither lift a denial there nor exclude the context's owner.
	if context := schema.ContextOf(subject); kind == event.ACLTopic && !strings.HasPrefix(name, context) {
		granted, denied := c.Explicit(kind, context+name, op)
		if denied {
			allowed, name = false, context+name
		} else if granted {
			_, denied = c.Explicit(kind, name, op)
			allowed = !denied
		}
	}
	if !allowed {
		return errorf(codeDenied, "%s",
			acl.Denial{Principal: c.Caller.Principal, Operation: op, Resource: kind, Name: name})
	}
	return nil
}

func (c *call) sees(subject string) bool { return c.require(event.ACLDescribe, subject) == nil }

func (c *call) seesSchema(stored *storedSchema) bool {
	return c.st.hasUse(stored, func(u use) bool { return c.sees(u.subject) })
}

// checkFields refuses a body that has a field which T lacks. A misspelled ruleSet, for example, could otherwise leave
// data unencrypted.
func checkFields[T any](body []byte, code int) error {
	if unknown := schema.UnknownFields[T](body); len(unknown) > 0 {
		return errorf(code, "The field %.100q is not supported: correct its name, or omit it.", unknown[0])
	}
	return nil
}

func (c *call) decode(v any) error {
	err := json.Unmarshal(c.body, v)
	switch e, mismatch := errors.AsType[*json.UnmarshalTypeError](err); {
	case mismatch && e.Field == "":
		return errorf(codeBadRequest, "Invalid JSON body: send an object, not a JSON %s.", e.Value)
	case mismatch:
		return errorf(codeBadRequest, "Invalid JSON body: the field %q cannot be a JSON %s.",
			strings.NewReplacer("Definition.", "", "Contract.", "").Replace(e.Field), e.Value)
	case err != nil:
		return errorf(codeBadRequest, "Invalid JSON body: %v.", err)
	}
	return nil
}

func isLatest(text string) bool { return strings.EqualFold(text, "latest") || text == "-1" }

// version returns the version in the path.
func (c *call) version(subject string, deleted bool) (version, error) {
	text := c.PathValue("version")
	if isLatest(text) {
		return c.st.version(subject, latest, deleted)
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 {
		return version{}, errorf(codeInvalidVersion, "Version %.40q is invalid: use a positive number or latest.", text)
	}
	return c.st.version(subject, int(n), deleted)
}

// page applies the offset and limit parameters. It never returns nil.
func page[T any](c *call, items []T) []T {
	offset, _ := strconv.Atoi(c.param("offset"))
	items = items[min(max(offset, 0), len(items)):]
	if limit, _ := strconv.Atoi(c.param("limit")); limit > 0 {
		items = items[:min(limit, len(items))]
	}
	return append([]T{}, items...)
}
