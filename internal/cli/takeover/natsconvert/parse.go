package natsconvert

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/conf"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
)

// A parser reads a server's configuration with the variables and included files of that server's Pod. nats-server's own
// parser would take both from the plugin's process. A parser therefore inserts the files into the text, defines every
// variable as a marker, and replaces the markers after parsing.
type parser struct {
	*conversion
	env map[string]content
	// errs quote no value, because any may be a password.
	errs []error
}

const (
	marker = "holdfast-variable:"
	// maxDepth ends cycles of variables and of included files.
	maxDepth = 10
)

var (
	commentLine = regexp.MustCompile(`(?m)^[ \t]*(#|//).*$`)
	include     = regexp.MustCompile(`(?mi)(^|[{,;])[ \t]*include[ \t]+["']?([^\s"',;}]+)["']?[ \t]*[,;]?`)
	variable    = regexp.MustCompile(`\$[^\s"'\\,;\]}]+`)
)

// readConfig returns the server's configuration. If it cannot, it blocks the plan and returns nil.
func (c *conversion) readConfig() *section {
	words := slices.Concat(c.server.Command, c.server.Args)
	if len(words) > 0 && path.Base(words[0]) == "nats-server" {
		words = words[1:]
	}
	if len(words) != 2 || !slices.Contains([]string{"-c", "-config", "--config"}, words[0]) {
		c.plan.Block("The container %s must have only the argument --config FILE. Move other options to config.merge "+
			"with helm upgrade", containerNATS)
		return nil
	}

	p := &parser{conversion: c, env: c.environment()}
	config := p.parse(p.inline(words[1], 0), 0)
	for _, problem := range lists.Unique(lists.Map(p.errs, error.Error)) {
		c.plan.Block("The configuration cannot be read: %s. Correct that with helm upgrade", problem)
	}
	if len(p.errs) > 0 {
		return nil
	}
	return c.open("", config)
}

// inline returns the text of a file with that of the files that it includes.
func (p *parser) inline(file string, depth int) string {
	found, exists := p.readFile(file)
	if !exists || depth > maxDepth {
		p.errs = append(p.errs, fmt.Errorf("%s is in no ConfigMap or Secret of the Pod, or includes itself", file))
		return ""
	}

	text := strings.TrimSpace(commentLine.ReplaceAllString(found.text, ""))
	if strings.HasPrefix(text, "{") && strings.HasSuffix(text, "}") { // JSON
		text = text[1 : len(text)-1]
	}

	return include.ReplaceAllStringFunc(text, func(directive string) string {
		parts := include.FindStringSubmatch(directive)
		return parts[1] + "\n" + p.inline(path.Join(path.Dir(file), parts[2]), depth+1) + "\n"
	})
}

func (p *parser) parse(text string, depth int) *section {
	var definitions strings.Builder
	names := lists.Unique(variable.FindAllString(text, -1))
	for _, name := range names {
		fmt.Fprintf(&definitions, "\"%s\": \"%s%[1]s\"\n", name[1:], marker)
	}

	tree, err := conf.ParseWithChecks(definitions.String() + text + "\n")
	if err != nil || depth > maxDepth {
		p.errs = append(p.errs, errors.New("it has a syntax error"))
		return &section{}
	}

	for key, value := range tree {
		if value.(token).Value() == marker+key {
			delete(tree, key)
		}
	}
	return p.resolve(tree, depth).(*section)
}

// A token is a value that conf.ParseWithChecks returns.
type token interface {
	Value() any
	IsUsedVariable() bool
}

// resolve converts a parsed value to a value of a section.
func (p *parser) resolve(value any, depth int) any {
	switch value := value.(type) {
	case token:
		return p.resolve(value.Value(), depth)
	case []any:
		return lists.Map(value, func(item any) any { return p.resolve(item, depth) })
	case map[string]any:
		block := &section{values: map[string]any{}, variables: map[string]bool{}}
		for key, item := range value {
			block.values[key] = p.resolve(item, depth)
			block.variables[key] = item.(token).IsUsedVariable()
		}
		return block
	case string:
		if name, isVariable := strings.CutPrefix(value, marker); isVariable {
			return p.lookUp(name, depth)
		}
	}
	return value
}

// lookUp returns the value of an environment variable, which nats-server parses like the file.
func (p *parser) lookUp(name string, depth int) any {
	found, defined := p.env[name]
	if !defined {
		p.errs = append(p.errs, errors.New("it uses a variable that the Pod does not define, or whose Secret is missing"))
		return ""
	}

	p.usedVariables[name] = true
	value := p.parse("value="+found.text, depth+1).values["value"]
	if value == found.text {
		return found.value()
	}
	return value
}
