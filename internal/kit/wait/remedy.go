package wait

import (
	"cmp"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/internal/kit/lists"
	"github.com/holdfast-dev/holdfast/internal/kit/loss"
)

// A Remedy is something that the user can do to end a wait.
type Remedy struct {
	// Text is an instruction with its conditions, such as "If the disk is lost for good, give up the node". It must
	// make sense without the command.
	Text string
	// Command, if set, is a program and its arguments, without shell syntax or placeholders.
	Command []string
	// WithoutPlugin, if set, is the form of Command for plain kubectl. Only status.waits shows it.
	WithoutPlugin []string
	// Loss is what the remedy can discard.
	Loss loss.Loss
	// Ignored, if set, is a clause about an attempt at the remedy that has no effect, such as an annotation with a wrong
	// value. It is added to the cause of the wait.
	Ignored string

	// editsSpec makes Publish add the command that edits the waiting resource.
	editsSpec bool
}

// Do returns a remedy that discards nothing. The command is optional.
func Do(text string, command ...string) Remedy { return Remedy{Text: text, Command: command} }

// EditSpec returns the remedy of editing the resource that waits.
func EditSpec(text string) Remedy { return Remedy{Text: text, editsSpec: true} }

// InspectPod returns the remedy of finding out what is wrong with a Pod.
func InspectPod(namespace, name string) Remedy {
	return Do("Check the state and events of Pod "+name, "kubectl", "describe", "pod", name, "-n", namespace)
}

// Resume returns the remedy of ending the suspension of a cluster.
func Resume(cluster Object) Remedy {
	return Do("Resume the reconciliation, but only once any work on the volumes is complete",
		Kubectl("patch", cluster, "--type", "merge", "-p", `{"spec":{"maintenance":{"suspended":false}}}`)...)
}

// ByPlugin returns a copy of the remedy whose command is that of the kubectl plugin, with the arguments. The previous
// command becomes WithoutPlugin.
func (r Remedy) ByPlugin(args ...string) Remedy {
	r.WithoutPlugin = r.Command
	r.Command = append([]string{"kubectl", "holdfast"}, args...)
	return r
}

// Discarding returns a copy of the remedy that can discard the items.
func (r Remedy) Discarding(items ...loss.Item) Remedy {
	r.Loss = slices.Concat(r.Loss, items)
	return r
}

// Object is client.Object. Importing that would link all of client-go into the test of every mutant of decision code.
type Object interface {
	metav1.Object
	runtime.Object
}

// Kubectl returns the command "kubectl VERB KIND NAME -n NAMESPACE ARGS".
func Kubectl(verb string, object Object, args ...string) []string {
	command := []string{"kubectl", verb, KindOf(object), object.GetName()}
	if object.GetNamespace() != "" {
		command = append(command, "-n", object.GetNamespace())
	}
	return append(command, args...)
}

// KindOf returns the kind of an object as an argument of kubectl. Typed objects usually have an empty TypeMeta.
func KindOf(object Object) string {
	kind := cmp.Or(object.GetObjectKind().GroupVersionKind().Kind, reflect.TypeOf(object).Elem().Name())
	if kind == "PersistentVolumeClaim" {
		return "pvc"
	}
	return strings.ToLower(kind)
}

var plainArgument = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// Quote formats a command for a shell, which passes on each argument unchanged. The result has only characters that a
// terminal shows exactly. An argument that needs escapes for that requires bash, zsh or a recent POSIX shell.
func Quote(command []string) string { return strings.Join(lists.Map(command, quoteArgument), " ") }

func quoteArgument(argument string) string {
	switch {
	case plainArgument.MatchString(argument):
		return argument
	case !strings.ContainsFunc(argument, IsHidden) && !strings.Contains(argument, "  "): // output joins runs of spaces
		return "'" + strings.ReplaceAll(argument, "'", `'\''`) + "'"
	}

	var quoted strings.Builder
	for argument != "" {
		r, size := utf8.DecodeRuneInString(argument)
		if IsHidden(r) || strings.ContainsRune(` '\!`, r) {
			for _, b := range []byte(argument[:size]) {
				fmt.Fprintf(&quoted, `\x%02x`, b)
			}
		} else {
			quoted.WriteString(argument[:size])
		}
		argument = argument[size:]
	}
	return "$'" + quoted.String() + "'"
}

// IsHidden reports whether a character cannot be copied from a terminal.
func IsHidden(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }
