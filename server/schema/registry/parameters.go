package registry

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

var (
	// pythonNames has the parameters that confluent-kafka 2.16 for Python spells differently.
	pythonNames = map[string]string{"deleted_only": "deletedOnly", "reference_format": "referenceFormat"}
	// flagParams are true or false.
	flagParams = strings.Fields("aliases defaultToGlobal deleted deletedAsNegative deletedOnly fetchMaxId force " +
		"latestOnly normalize permanent recursive verbose")
	// listParams can have several values.
	listParams = strings.Fields("associationType findTags key lifecycle value")
	// readParams are allowed in every read, because franz-go sends the parameters of a call with each request that the
	// call makes. None of them narrows a result, so a read to which one does not apply still answers what was asked.
	readParams = strings.Fields("defaultToGlobal deleted fetchMaxId format normalize verbose")
)

// checkQuery returns the parameters of a request by their usual names. It refuses those that are not allowed, and the
// values that have no meaning here.
func checkQuery(sent url.Values, allowed []string) (url.Values, error) {
	query := url.Values{}
	for name, values := range sent {
		name = cmp.Or(pythonNames[name], name)
		query[name] = append(query[name], values...)
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		values := query[name]
		switch {
		case !slices.Contains(allowed, name):
			return nil, errorf(codeBadRequest, "This request has no parameter %.40q: correct it, or omit it. "+
				"It has %s.", name, cmp.Or(strings.Join(allowed, ", "), "none"))
		case !slices.Contains(listParams, name) && len(slices.Compact(slices.Clone(values))) > 1:
			return nil, errorf(codeBadRequest, "The parameter %s has different values: send one.", name)
		}
		for _, value := range values {
			if err := checkValue(name, value); err != nil {
				return nil, err
			}
		}
	}
	return query, nil
}

func checkValue(name, value string) error {
	isAny := func(words ...string) bool { return slices.Contains(words, strings.ToLower(value)) }
	_, notNumber := strconv.Atoi(value)
	switch {
	case value == "":
		return nil
	// The clients for Python and JavaScript write an argument that is None or null into the URL.
	case slices.Contains(flagParams, name) && !isAny("true", "false", "none", "null"):
		return errorf(codeBadRequest, "The parameter %s is %.40q: use true or false.", name, value)
	case (name == "offset" || name == "limit") && notNumber != nil:
		return errorf(codeBadRequest, "The parameter %s is %.40q: use a whole number.", name, value)
	case name == "format" && !isAny("default", formatSerialized, formatResolved):
		return unsupported(fmt.Sprintf("The format %.40q", value), "omit it, or use serialized or resolved")
	case name == "referenceFormat" && value != "default" && value != "qualified":
		return unsupported(fmt.Sprintf("The reference format %.40q", value), "omit it, or use qualified")
	case name == "findTags":
		return unsupported("The parameter findTags", "read the tags in the schema's text and metadata")
	}
	return nil
}

func (c *call) param(name string) string { return c.query.Get(name) }

func (c *call) flag(name string) bool { return strings.EqualFold(c.param(name), "true") }
