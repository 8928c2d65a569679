package main

import (
	"slices"
	"strings"

	"lockstep/broker/internal/config"
)

// habits returns a line for each variable that users of Apache Kafka set by habit, and that does
// nothing here. The line says what is to be set instead. Where that is set too, there is nothing to
// say.
func habits(environ []string) (lines []string) {
	given := map[string]bool{}
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		given[name] = value != ""
	}
	instead := kafkasNames()
	for name := range given {
		setting, kafkas := strings.CutPrefix(name, "KAFKA_")
		if !kafkas {
			setting, kafkas = strings.CutPrefix(name, config.Prefix)
		}
		use := instead[strings.TrimPrefix(setting, "CFG_")]
		if kafkas && use != "" && use != name && !given[use] {
			lines = append(lines, name+": use "+use)
		}
	}
	slices.Sort(lines)
	return lines
}

// kafkasNames are variables by what the images of Apache Kafka call the setting: in capitals, with _
// for dots.
func kafkasNames() map[string]string {
	names := map[string]string{}
	for s := range config.Settings() {
		names[strings.TrimPrefix(s.Variable(), config.Prefix)] = s.Variable()
		for _, k := range s.Kafka {
			names[strings.ToUpper(strings.ReplaceAll(k.Name, ".", "_"))] = s.Variable()
		}
	}
	return names
}
