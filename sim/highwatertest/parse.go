package highwatertest

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// FaultSyntax describes the text form of faults, for help texts. Names cannot contain spaces.
const FaultSyntax = `  kill|pause TARGET [OPTION...]
  latency|throttle TARGET DURATION [OPTION...]
  power-loss|partition|partition-clients|wipe|corrupt|restart|move-leader BROKER [OPTION...]
  isolate|disconnect CLIENT [OPTION...]
  force-rebalance GROUP [OPTION...]
  drop-response API [OPTION...]
  return-error API CODE [OPTION...]
  heal [OPTION...]

  TARGET   a BROKER or a CLIENT
  BROKER   broker:ID, all, controller, leader:TOPIC:PARTITION, follower:TOPIC:PARTITION,
           group-coordinator:GROUP or transaction-coordinator:ID
  CLIENT   client:NAME, where NAME is a Kafka client ID; a final * matches any suffix
  API      a Kafka API name, such as Produce or OffsetCommit
  CODE     a Kafka error name, such as NOT_COORDINATOR
  OPTION   on=TRIGGER, nth=NUMBER, from=NAME, after=DURATION, for=DURATION, optional,
           generated, name=LABEL or when=EVENT
  TRIGGER  request:API, response:API or rebalance:GROUP
  EVENT    fired:LABEL or ended:LABEL; after= and on= then count from that event of the named fault`

// ParseFault parses a fault for a cluster with the given number of brokers. [FaultSyntax] has the forms. The error for
// an unknown word lists the valid ones.
func ParseFault(text string, brokers int) (Fault, error) {
	f, err := parseWords(strings.Fields(text))
	if err == nil {
		err = f.validate(brokers)
	}
	if err != nil {
		return Fault{}, fmt.Errorf("fault %q: %w", text, err)
	}
	return f, nil
}

func parseWords(words []string) (f Fault, err error) {
	next := func() (word string) {
		if len(words) > 0 {
			word, words = words[0], words[1:]
		}
		return word
	}
	f.kind = next()
	kind := f.describe()
	if kind.name == "" {
		var names []string
		for _, k := range faultKinds {
			names = append(names, k.name)
		}
		return f, fmt.Errorf("unknown kind %q: use one of %s", f.kind, strings.Join(names, ", "))
	}
	for _, arg := range kind.args {
		if err := f.parseArgument(arg, next()); err != nil {
			return f, err
		}
	}
	seen := map[string]bool{}
	for _, word := range words {
		key, _, _ := strings.Cut(word, "=")
		if seen[key] {
			return f, fmt.Errorf("the option %q is repeated", key)
		}
		seen[key] = true
		if err := f.parseOption(word); err != nil {
			return f, err
		}
	}
	return f, nil
}

func (f *Fault) parseArgument(arg argument, word string) (err error) {
	switch arg {
	case argGroup:
		f.target = GroupCoordinator(word)
	case argAPI:
		f.api, err = parseAPI(word)
	case argCode:
		f.code = strings.ToUpper(word)
	case argDuration:
		f.amount, err = time.ParseDuration(word)
		if err != nil {
			err = fmt.Errorf("%s needs a duration such as 200ms after its target, not %q", f.kind, word)
		}
	default:
		f.target, err = parseTarget(word)
	}
	return err
}

func (f *Fault) parseOption(word string) (err error) {
	switch key, value, _ := strings.Cut(word, "="); {
	case key == "on":
		f.trigger, err = parseTrigger(value)
	case key == "nth":
		f.nth, err = strconv.Atoi(value)
		if err != nil || f.nth < 1 {
			err = fmt.Errorf("nth is %q, must be a number of at least 1", value)
		}
	case key == "from" && value != "":
		f.from = value
	case key == "name" && value != "":
		f.name = value
	case key == "when":
		f.when, err = parseReference(value)
	case key == "after":
		f.delay, err = time.ParseDuration(value)
	case key == "for":
		f.duration, err = time.ParseDuration(value)
	case word == "optional":
		f.optional = true
	case word == "generated":
		f.optional, f.generated = true, true
	default:
		err = fmt.Errorf("unknown option %q: use on=TRIGGER, nth=NUMBER, from=NAME, after=DURATION, for=DURATION, "+
			"optional, generated, name=LABEL or when=EVENT", word)
	}
	return err
}
