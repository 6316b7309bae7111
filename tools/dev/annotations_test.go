package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func declaredKeys(t *testing.T) []keyConstant {
	t.Helper()
	keys, err := scanKeys("../..")
	if err != nil || !slices.ContainsFunc(keys, keyConstant.isSetByUsers) {
		t.Fatalf("found no annotation that users set: %v", err)
	}
	return keys
}

// A key counts as an annotation unless its constant's name shows that it is something else.
func TestEveryAnnotationIsInTheReference(t *testing.T) {
	page, err := os.ReadFile("../../" + annotationPage)
	if err != nil {
		t.Fatal(err)
	}
	otherKey := regexp.MustCompile(`(?i)label|finalizer|gate|taint|prefix|^metadata|^restor(ing|ed)Key$|^neverReady$`)
	consentVerb := regexp.MustCompile(`^(accept|dismiss|force)-`)

	for _, key := range declaredKeys(t) {
		if !key.isAnnotation() && otherKey.MatchString(key.constant) {
			continue
		}
		if !strings.Contains(string(page), "\n| `"+key.prefix+"/"+key.name+"` |") {
			t.Errorf("%s lacks %s of %s: name it Annotation..., and run make generate", annotationPage, key.constant, key.dir)
		}
		if key.doc == "" {
			t.Errorf("%s of %s has no doc comment", key.constant, key.dir)
		}

		isConsent := consentVerb.MatchString(key.name)
		if (isConsent || key.isSetByUsers()) && (key.usage["On"] == "" || key.usage["Value"] == "") {
			t.Errorf("the doc comment of %s in %s must list On and Value", key.constant, key.dir)
		}
	}
}

func TestNoTwoAnnotationsThatUsersSetShareAName(t *testing.T) {
	prefixes := map[string]string{}
	for _, key := range declaredKeys(t) {
		if !key.isSetByUsers() {
			continue
		}
		if other, taken := prefixes[key.name]; taken {
			t.Errorf("%s exists under both %s and %s", key.name, other, key.prefix)
		}
		prefixes[key.name] = key.prefix
	}
}

func TestAnnotationsUseOneVocabulary(t *testing.T) {
	fromGarageOperator := []string{
		"acknowledge-lost-source", "allow-missing-data", "purge-cluster-layout-abort", "skip-dead-nodes",
	}
	otherVerb := regexp.MustCompile(`\b(abort|ack|acknowledge|allow|approve|bypass|cancel|confirm|discard|ignore|` +
		`override|permit|skip)\b|\btrust-|-(accept|dismiss|force)\b`)

	for _, key := range declaredKeys(t) {
		isInherited := key.prefix == "garage.rajsingh.info" && slices.Contains(fromGarageOperator, key.name)
		if key.isAnnotation() && !isInherited && otherVerb.MatchString(key.name) {
			t.Errorf("%s/%s: start with accept- for a loss or force- to override a check, and cancel by removing the request",
				key.prefix, key.name)
		}
	}
}

func TestNoAnnotationOfAPeerIsImplemented(t *testing.T) {
	for _, key := range declaredKeys(t) {
		if _, listed := peerAnnotations[key.prefix+"/"+key.name]; listed {
			t.Errorf("%s/%s is declared in %s: remove it from peerAnnotations", key.prefix, key.name, key.dir)
		}
	}
}
