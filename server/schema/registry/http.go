package registry

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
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

// Mount adds the REST API to gw.
func (g *Registry) Mount(gw *gateway.Gateway) {
	const (
		subject = "/subjects/{subject}"
		version = subject + "/versions/{version}"
		read    = event.ACLDescribe
	)
	// op is required on the subject in the path. Without one, operations other than read are required on the cluster.
	handle := func(pattern string, op event.ACLOperation, h handler) {
		for _, finalSlash := range []string{"", "/{$}"} {
			gw.Handle(pattern+finalSlash, func(w http.ResponseWriter, r *gateway.Request) error {
				c := &call{Request: r, registry: g, subject: r.PathValue("subject")}
				result, err := c.serve(op, h)
				return respond(w, result, err)
			})
		}
	}
	handle("GET /v1/metadata/id", read, getClusterID)
	handle("GET /v1/metadata/version", read,
		constant(map[string]string{"version": g.config.Version, "commitId": g.config.Revision}))
	handle("GET /contexts", read, constant([]string{"."}))
	handle("GET /schemas/types", read, constant([]string{schema.JSON, schema.Protobuf, schema.Avro}))
	handle("GET /schemas", read, fresh(listSchemas))
	handle("GET /schemas/ids/{id}", read, cached(getSchema))
	handle("GET /schemas/ids/{id}/schema", read, textOnly(cached(getSchema)))
	handle("GET /schemas/ids/{id}/subjects", read, fresh(listSchemaSubjects))
	handle("GET /schemas/ids/{id}/versions", read, fresh(listSchemaVersions))
	handle("GET /schemas/guids/{id}", read, cached(getSchema))
	handle("GET /schemas/guids/{id}/ids", read, fresh(listSchemaIDs))
	handle("GET /subjects", read, fresh(listSubjects))
	handle("GET "+subject+"/versions", read, fresh(listVersions))
	handle("GET "+subject+"/metadata", read, fresh(getByMetadata))
	handle("GET "+version, read, fresh(getVersion))
	handle("GET "+version+"/schema", read, textOnly(fresh(getVersion)))
	handle("GET "+version+"/referencedby", read, fresh(listReferrers))
	handle("POST "+subject, read, fresh(limited(lookUp)))
	handle("POST /compatibility"+subject+"/versions", read, fresh(limited(testCompatibility)))
	handle("POST /compatibility"+version, read, fresh(limited(testCompatibility)))
	handle("POST "+subject+"/versions", event.ACLWrite, updating(register))
	handle("DELETE "+subject, event.ACLDelete, updating(deleteSubject))
	handle("DELETE "+version, event.ACLDelete, updating(deleteVersion))
	for _, scope := range []string{"", "/{subject}"} {
		handle("GET /config"+scope, read, fresh(getConfig))
		handle("PUT /config"+scope, event.ACLAlterConfigs, updating(putConfig))
		handle("DELETE /config"+scope, event.ACLAlterConfigs, updating(deleteConfig))
		handle("GET /mode"+scope, read, fresh(getMode))
		handle("PUT /mode"+scope, event.ACLAlterConfigs, updating(putMode))
		handle("DELETE /mode"+scope, event.ACLAlterConfigs, updating(deleteMode))
	}
}

// call is a request and the state in which it is served.
type call struct {
	*gateway.Request
	registry *Registry
	subject  string
	body     []byte
	st       *state
	changes  []change
}

// handler returns a value to send as JSON, or a plainText.
type handler func(*call) (any, error)

type plainText string

func checkSubject(name string) error {
	if len(name) > maxSubjectBytes || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) ||
		strings.HasPrefix(name, ":.") {
		return errorf(codeInvalidSubject, "Subject %.100q is invalid: use up to %d bytes of UTF-8, without "+
			"control characters or a context prefix.", name, maxSubjectBytes)
	}
	return nil
}

func (c *call) serve(op event.ACLOperation, h handler) (_ any, err error) {
	if err := checkSubject(c.subject); err != nil {
		return nil, err
	}
	if c.subject != global || op != event.ACLDescribe {
		if err := c.require(op, c.subject); err != nil {
			return nil, err
		}
	}
	c.body, err = c.ReadBody()
	if err != nil {
		return nil, err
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

// fresh serves from the latest state.
func fresh(h handler) handler {
	return func(c *call) (_ any, err error) {
		c.st, err = c.registry.store.sync(c.Context(), time.Now())
		if err != nil {
			return nil, err
		}
		return h(c)
	}
}

// cached tries the local state first, so that consumers keep working while the topic has no leader.
func cached(h handler) handler {
	return func(c *call) (any, error) {
		c.st = c.registry.store.current.Load()
		if result, err := h(c); err == nil {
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
			c.st, c.changes = st, nil
			result, err := h(c)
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

// resource returns the resource whose ACLs cover a subject. Kafka has no resource type for subjects.
func resource(subject string) (event.ACLResource, string) {
	if subject == global {
		return event.ACLCluster, event.ACLClusterName
	}
	if topic, ok := strings.CutSuffix(subject, "-key"); ok {
		return event.ACLTopic, topic
	}
	return event.ACLTopic, strings.TrimSuffix(subject, "-value")
}

func (c *call) require(op event.ACLOperation, subject string) error {
	if kind, name := resource(subject); !c.Allowed(kind, name, op) {
		return errorf(codeDenied, "%s",
			acl.Denial{Principal: c.Caller.Principal, Operation: op, Resource: kind, Name: name})
	}
	return nil
}

func (c *call) sees(subject string) bool { return c.require(event.ACLDescribe, subject) == nil }

func (c *call) seesSchema(id int32) bool {
	return slices.ContainsFunc(c.st.uses[id], func(u use) bool { return c.sees(u.subject) })
}

func (c *call) param(name string) string { return c.URL.Query().Get(name) }
func (c *call) flag(name string) bool    { return strings.EqualFold(c.param(name), "true") }

// decode ignores unknown fields, which newer clients send.
func (c *call) decode(v any) error {
	err := json.Unmarshal(c.body, v)
	switch e, mismatch := errors.AsType[*json.UnmarshalTypeError](err); {
	case mismatch && e.Field == "":
		return errorf(codeBadRequest, "Invalid JSON body: send an object, not a JSON %s.", e.Value)
	case mismatch:
		return errorf(codeBadRequest, "Invalid JSON body: the field %q cannot be a JSON %s.",
			strings.TrimPrefix(e.Field, "Definition."), e.Value)
	case err != nil:
		return errorf(codeBadRequest, "Invalid JSON body: %v.", err)
	}
	return nil
}

func isLatest(text string) bool { return strings.EqualFold(text, "latest") || text == "-1" }

// version returns the version in the path.
func (c *call) version(deleted bool) (version, error) {
	text := c.PathValue("version")
	if isLatest(text) {
		return c.st.version(c.subject, latest, deleted)
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 {
		return version{}, errorf(codeInvalidVersion, "Version %.40q is invalid: use a positive number or latest.", text)
	}
	return c.st.version(c.subject, int(n), deleted)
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
