package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"lockstep/broker/internal/api"
	"lockstep/broker/internal/config"
)

var update = flag.Bool("update", false, "write the pages that are made from the code")

// TestGeneratedDocs compares the pages that are made from tables in the code. "make docs" writes them.
func TestGeneratedDocs(t *testing.T) {
	for name, want := range map[string]string{"settings.md": settingsPage(), "kafka-apis.md": apisPage()} {
		path := filepath.Join("..", "docs", name)
		if *update {
			if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		got, err := os.ReadFile(path)
		if err != nil || string(got) != want {
			t.Errorf("docs/%s is not what the code says: run make docs (%v)", name, err)
		}
	}
}

func settingsPage() string {
	var page strings.Builder
	page.WriteString(`<!-- "make docs" writes this page from broker/internal/config/settings.go. -->

# Settings

Each setting is a variable and a flag: ` + "`LOCKSTEP_NODE_ID` is `--node-id`" + `. The flag counts when both
are given. A single node needs none.

- Times are written as ` + "`500ms`, `12h` or `7d`" + `, sizes in bytes or as ` + "`64MiB` or `1GB`" + `, switches as
  ` + "`true` or `yes`" + `.
- An empty variable counts as not set, except where the table says that empty means none.
- Where Apache Kafka has a name for a setting, tools find its value under that name with
  DescribeConfigs.
`)
	for _, section := range config.Sections {
		fmt.Fprintf(&page, "\n## %s\n\n| variable | default | allowed | what it does | Apache Kafka's name |\n|---|---|---|---|---|\n", section.Title)
		for _, s := range section.Settings {
			var names []string
			for _, k := range s.Kafka {
				names = append(names, quoted(k.Name))
			}
			text := strings.TrimSpace(codeWords.ReplaceAllString(s.Text, "`$0`") + " " + s.More)
			fmt.Fprintf(&page, "| %s | %s | %s | %s | %s |\n", quoted(s.Variable()), quoted(s.Default), s.Value(config.Default()).Allowed(), text, strings.Join(names, ", "))
		}
	}
	return page.String()
}

func apisPage() string {
	var page strings.Builder
	page.WriteString(`<!-- "make docs" writes this page from the registry in broker/internal/api. -->

# Kafka's APIs

Lockstep answers these requests of Kafka's protocol. Each is a file in ` + "`broker/internal/api`" + `, whose
first comment says more. Clients choose the newest version that both sides know. What is missing
here is not served: see [guarantees](guarantees.md).

Clients need the [rights](rights.md) in the last column where the node has an authorizer. Settings of nodes belong to the
cluster.

| API | key | versions | what it does | rights |
|---|---|---|---|---|
`)
	for _, a := range api.AllServed() {
		versions := fmt.Sprint(a.Highest)
		if a.Lowest < a.Highest {
			versions = fmt.Sprint(a.Lowest, " to ", a.Highest)
		}
		fmt.Fprintf(&page, "| %s | %d | %s | %s | %s |\n", a.Name, a.Key, versions, a.Remark, a.Rights)
	}
	return page.String()
}

func quoted(s string) string {
	if s == "" {
		return ""
	}
	return "`" + s + "`"
}

// codeWords are the words of a text that are typed: flags, addresses, settings of Kafka.
var codeWords = regexp.MustCompile(`--[a-z][a-z-]*|/?\w[\w,]*[.:=@/]+[\w:/][\w.,;:=@/-]*[\w/]`)
