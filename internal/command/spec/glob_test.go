package spec

import "testing"

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		pattern, text string
		want          bool
	}{
		{"", "", true}, {"", "a", false}, {"*", "", true}, {"**", "abc", true}, {"**", "", false},
		{"a*c", "abbc", true}, {"a*c", "abbd", false}, {"*b*", "abc", true}, {"a*b*c", "aXbYbc", true},
		{"?", "a", true}, {"?", "", false}, {"??", "a", false},
		{"[abc]", "b", true}, {"[abc]", "d", false}, {"[^abc]", "d", true}, {"[^a-z]", "b", false}, {"[^a-z]", "B", true},
		{"[z-a]", "m", true}, {"[a-]", "-", false}, {"[a-]", "^", true}, {"[a", "a", true}, {"[", "[", false}, {"[]", "]", false},
		{`\*`, "*", true}, {`\*`, "a", false}, {`[\]]`, "]", true}, {`\`, `\`, true}, {`a\?c`, "a?c", true},
		{"h[a-c]llo*", "hbllo world", true}, {"a*[0-9]", "abc7", true}, {"*a", "aab", false},
	} {
		if got, ok := Match([]byte(c.pattern), []byte(c.text)); got != c.want || !ok {
			t.Errorf("%q matches %q: %v %v, want %v", c.pattern, c.text, got, ok, c.want)
		}
	}
}

// FuzzMatch compares Match with referenceMatch.
func FuzzMatch(f *testing.F) {
	f.Add([]byte("a*[^b-c]\\?"), []byte("abc?"))
	f.Add([]byte("[z-a"), []byte("["))
	f.Add([]byte("*a*a*a*b"), []byte("aaaaaaaaaaaaaaaaaaaa"))
	f.Fuzz(func(t *testing.T, pattern, text []byte) {
		match, ok := Match(pattern, text)
		if len(pattern)*len(text) < 1000 {
			if want := referenceMatch(pattern, text); !ok || match != want {
				t.Fatalf("%q matches %q: %v %v, want %v", pattern, text, match, ok, want)
			}
		}
	})
}

// referenceMatch is a slow but obviously correct version of Match. It tries every length for every star.
func referenceMatch(pattern, text []byte) bool {
	if len(text) == 0 {
		return len(pattern) == 0 || string(pattern) == "*"
	}
	seen := map[[2]int]bool{}
	var from func(p, t int) bool
	from = func(p, t int) bool {
		if v, ok := seen[[2]int{p, t}]; ok {
			return v
		}
		var hit bool
		switch {
		case p == len(pattern):
			hit = t == len(text)
		case pattern[p] == '*':
			hit = from(p+1, t) || t < len(text) && from(p, t+1)
		case t < len(text):
			n, ok := globOne(pattern[p:], text[t])
			hit = ok && from(p+n, t+1)
		}
		seen[[2]int{p, t}] = hit
		return hit
	}
	return from(0, 0)
}
