package claims

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/nats-io/jwt/v2"

	natsv1beta1 "github.com/holdfast-dev/holdfast/api/nats/nats/v1beta1"
	"github.com/holdfast-dev/holdfast/internal/nats/shared/wildcard"
)

// fullWeight is the weight of a destination that gets every message, in percent.
const fullWeight = 100

// Mappings returns the validated mappings of an account. nats-server does not start with an invalid one in its
// configuration, and only logs one in a JWT.
func Mappings(specs []natsv1beta1.SubjectMapping) (jwt.Mapping, error) {
	all := jwt.Mapping{}
	for i, spec := range specs {
		err := checkSource(spec.Source, specs[:i])
		source := jwt.Subject(spec.Source)
		weights := map[string]int32{}
		for _, to := range spec.Destinations {
			weight := cmp.Or(to.Weight, fullWeight)
			weights[to.Cluster] += weight
			if weights[to.Cluster] > fullWeight {
				err = errors.New("the weights add up to more than 100")
			}
			subject := jwt.Subject(strings.ReplaceAll(to.Subject, " ", "")) // a JWT allows no spaces in a function
			if slices.ContainsFunc(all[source], func(other jwt.WeightedMapping) bool { return other.Subject == subject }) {
				err = fmt.Errorf("%s is listed twice", subject)
			}
			err = cmp.Or(err, checkDestination(spec.Source, to.Subject))
			all[source] = append(all[source], jwt.WeightedMapping{Subject: subject, Weight: uint8(weight), Cluster: to.Cluster})
		}
		if err != nil {
			return nil, fmt.Errorf("cannot map %s: %w", source, err)
		}
	}
	return all, nil
}

// checkSource returns an error if the source of a mapping overlaps a reserved subject or an earlier source.
func checkSource(source string, earlier []natsv1beta1.SubjectMapping) error {
	// A source such as *.created overlaps the reserved subjects too, but matches no subject that is in use.
	onlyWildcards := strings.Trim(source, "*.>") == ""
	harmless := strings.HasPrefix(source, "*.") && !strings.HasPrefix(source, "*.API.") && !onlyWildcards
	if !harmless {
		for _, reserved := range []string{"$JS.API.>", "$SYS.>", "_INBOX.>"} {
			if wildcard.Overlap(source, reserved) {
				return fmt.Errorf("it would divert %s, which controllers and clients need", reserved)
			}
		}
	}

	if wildcard.HasReference(source) {
		return errors.New("a token such as $1 is valid only in a destination")
	}

	for _, other := range earlier {
		if wildcard.Overlap(source, other.Source) {
			return fmt.Errorf("it overlaps %s, and each server would choose one of them at random", other.Source)
		}
	}
	return nil
}

// destinationToken matches a reference, a mapping function or a literal, and captures the positions of wildcards.
// # stands for a positive number.
var destinationToken = regexp.MustCompile(strings.ReplaceAll(`^(?:\$([+-]?\d+)|\{\{ *(?:`+
	`[wW]ildcard *\((#)|[pP]artition *\(#((?:,#)*)|[rR]andom *\(#|[sS]plit *\((#), *[^\s,(){}]+|`+
	`(?:[sS](?:plit|lice)[fF]rom)?(?:[lL]eft|[rR]ight) *\((#),#`+
	`)\) *\}\}|[^\s*>{}]+)$`, "#", ` *[1-9]\d{0,8} *`))

func checkDestination(source, destination string) error {
	tokens := strings.Split(destination, ".")
	last := len(tokens) - 1
	if strings.HasSuffix(source, ">") != (tokens[last] == ">") {
		return fmt.Errorf("%s must end with > exactly if the source does", destination)
	}
	if tokens[last] == ">" {
		tokens = tokens[:last]
	}

	isMissing := func(position string) bool {
		n, _ := strconv.Atoi(position) // out of range on an error
		return n < 1 || n > strings.Count(source, "*")
	}

	for _, token := range tokens {
		match := destinationToken.FindStringSubmatch(token)
		if match == nil {
			return fmt.Errorf("%q is neither a literal token nor a valid function, such as {{wildcard(1)}}", token)
		}
		positions := strings.ReplaceAll(strings.Join(match[1:], " "), ",", " ")
		if slices.ContainsFunc(strings.Fields(positions), isMissing) {
			return fmt.Errorf("%s refers to a wildcard that the source lacks", token)
		}
	}
	return nil
}
