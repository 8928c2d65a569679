package certs

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Rules make users' names of certificates' subjects, as Kafka's ssl.principal.mapping.rules do.
type Rules []rule

// rule is DEFAULT where pattern is nil: the subject itself.
type rule struct {
	pattern     *regexp.Regexp // of the whole subject
	replacement string
	letters     string // L: small ones; U: capitals
}

// written is one rule and the comma behind it. Slashes within its parts are written \/.
var written = regexp.MustCompile(`^\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)`)

// ParseRules reads rules of the form DEFAULT or RULE:pattern/replacement/ with commas between. L or U at the end of one
// stands for small letters, or capitals.
func ParseRules(text string) (all Rules, err error) {
	for rest := strings.TrimSpace(text); rest != ""; {
		parts := written.FindStringSubmatch(rest)
		if parts == nil {
			return nil, fmt.Errorf("--ssl-principal-mapping-rules: %q is not of the form RULE:pattern/replacement/ or DEFAULT", rest)
		}
		rest = strings.TrimSpace(rest[len(parts[0]):])
		r := rule{replacement: parts[3], letters: parts[4]}
		if parts[1] == "" {
			if r.pattern, err = whole(parts[2], r.replacement); err != nil {
				return nil, fmt.Errorf("--ssl-principal-mapping-rules: %w", err)
			}
		}
		all = append(all, r)
	}
	return all, nil
}

// group is a reference in a replacement: $1 or ${name}, and not \$1.
var group = regexp.MustCompile(`\\.|\$(\d)|\$\{(\w+)\}`)

// whole returns a pattern that only whole subjects fit. It refuses a replacement that takes a part
// which the pattern does not have: all clients would get one name.
func whole(pattern, replacement string) (*regexp.Regexp, error) {
	given, err := regexp.Compile(pattern) // its error has the pattern as it was written
	if err != nil {
		return nil, err
	}
	for _, ref := range group.FindAllStringSubmatch(replacement, -1) {
		number, name := ref[1], ref[2]
		if number > "0" && given.NumSubexp() == 0 || name != "" && given.SubexpIndex(name) < 0 {
			return nil, fmt.Errorf("the name has %s, and %q has no such part in parentheses", ref[0], pattern)
		}
	}
	return regexp.Compile(`^(?:` + pattern + `)$`)
}

// Name returns the name that the first rule makes which fits; false if none does.
func (r Rules) Name(subject string) (string, bool) {
	for _, rule := range r {
		if rule.pattern == nil {
			return subject, true
		}
		groups := rule.pattern.FindStringSubmatch(subject)
		if groups == nil {
			continue
		}
		name := fill(rule.replacement, groups, rule.pattern.SubexpNames())
		switch rule.letters {
		case "L":
			name = strings.ToLower(name)
		case "U":
			name = strings.ToUpper(name)
		}
		return name, true
	}
	return "", false
}

// fill puts groups in the place of $1, ${name} and so on, as Java does. $12 is the first one and a
// 2 if there are fewer than twelve.
func fill(replacement string, groups, names []string) string {
	var out strings.Builder
	for i := 0; i < len(replacement); i++ {
		digit := func(at int) int {
			if at < len(replacement) && replacement[at] >= '0' && replacement[at] <= '9' {
				return int(replacement[at] - '0')
			}
			return -1
		}
		c := replacement[i]
		switch n := digit(i + 1); {
		case c == '\\' && i+1 < len(replacement):
			i++
			out.WriteByte(replacement[i])
		case c == '$' && n >= 0 && n < len(groups):
			for i++; digit(i+1) >= 0 && n*10+digit(i+1) < len(groups); i++ {
				n = n*10 + digit(i+1)
			}
			out.WriteString(groups[n])
		case c == '$' && strings.HasPrefix(replacement[i+1:], "{"):
			name, _, _ := strings.Cut(replacement[i+2:], "}")
			i += len("{}") + len(name)
			if at := slices.Index(names, name); name != "" && at > 0 {
				out.WriteString(groups[at])
			}
		default:
			out.WriteByte(c)
		}
	}
	return out.String()
}
