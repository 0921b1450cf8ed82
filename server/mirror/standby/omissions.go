package standby

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// omissions has one owned entry, whose digest is the number of registry settings and modes that the last complete read
// of the source has left out. That outlasts the source, which is usually gone when a mirror is promoted by force.
var omissions = kind{'o', "omitted registry settings"}

const (
	maxOmissions = 9999 // fits in digestLength
	listedModes  = 5
)

// unlistedNote is in the status of every mirror that copies a registry.
const unlistedNote = "the registry's settings for subjects and contexts without versions are not copied, because no " +
	"request lists them: if the source has any, set them here with PUT /config"

// omit reports a setting or a field of the source's registry that the target lacks.
func (p *pass) omit(format string, args ...any) {
	p.omitted++
	p.addProblem(format, args...)
}

// reportOmissions reports what the source's registry has beyond its catalog, and stores the number of all omissions.
func (p *pass) reportOmissions(left Remainder) {
	for _, field := range left.Fields {
		p.omit("cannot copy %s, which this registry does not know: remove it in the source, or promote with --force",
			field)
	}
	if n := len(left.Modes); n > 0 {
		p.omitted += n
		p.result.Notes = append(p.result.Notes, fmt.Sprintf("the registry's modes are not copied: set those that "+
			"should stay with PUT /mode after the promotion. The source has %d other than READWRITE, such as %s",
			n, strings.Join(left.Modes[:min(n, listedModes)], ", ")))
	}
	if left.ModesErr != nil {
		p.result.Notes = append(p.result.Notes, fmt.Sprintf("the registry's modes are not copied, and some cannot be "+
			"read: check them in the source (%v)", left.ModesErr))
	}
	if p.omitted > 0 && len(p.owned) < maxOwned {
		p.owned[omissions.id("")] = fmt.Sprintf("%0*d", digestLength, min(p.omitted, maxOmissions))
	}
}

// recallOmissions takes the place of reportOmissions if the source's registry cannot be read.
func (p *pass) recallOmissions() {
	p.keep(omissions)
	if n, err := strconv.Atoi(p.ownedBefore[omissions.id("")]); err == nil {
		p.addProblem("the last copy of the registry has left out %d setting(s), mode(s) or field(s): check the "+
			"settings and modes here before clients use them", n)
	}
}

// Remainder is what a RemoteRegistry has found and a schema.Catalog cannot hold. Each item describes itself.
type Remainder struct {
	Fields   []string // unknown settings, and unknown fields of references, metadata and rules
	Modes    []string // other than READWRITE
	ModesErr error    // why a mode could not be read
}

// Remainder returns what Catalog has left out, in a stable order. Call it after Catalog has returned.
func (r *RemoteRegistry) Remainder() Remainder {
	left := r.remainder
	left.Fields = slices.Compact(slices.Sorted(slices.Values(left.Fields)))
	left.Modes = slices.Sorted(slices.Values(left.Modes))
	return left
}
