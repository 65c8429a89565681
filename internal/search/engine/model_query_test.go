package engine

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// modelQuery is the text of a query in dialect 2, and its meaning.
type modelQuery struct {
	text    string
	matches func(d *modelDocument) bool
	score   func(d *modelDocument) float64 // of a document that matches
}

func unscored(text string, matches func(d *modelDocument) bool) modelQuery {
	return modelQuery{text, matches, func(*modelDocument) float64 { return 0 }}
}

func (q modelQuery) scoreIfMatches(d *modelDocument) float64 {
	if q.matches(d) {
		return q.score(d)
	}
	return 0
}

func (m *model) addParam(value string) string {
	name := fmt.Sprint("p", len(m.params))
	m.params = append(m.params, name, value)
	return "$" + name
}

func (m *model) generateQuery(depth int) modelQuery {
	if depth == 0 || m.IntN(4) == 0 {
		leaves := []func() modelQuery{
			m.generateTags, m.generateTags, m.generateRange, m.generateCondition,
			m.generateWordQuery, m.generateWordQuery, m.generatePhrase, m.generateProximity, m.generateNameQuery,
		}
		return pick(m, leaves)()
	}
	a, b := m.generateQuery(depth-1), m.generateQuery(depth-1)
	sum := func(d *modelDocument) float64 { return a.scoreIfMatches(d) + b.scoreIfMatches(d) }
	switch m.IntN(6) {
	case 0:
		return modelQuery{"(" + a.text + " -" + b.text + ")", func(d *modelDocument) bool { return a.matches(d) && !b.matches(d) }, a.score}
	case 1:
		return modelQuery{"(" + a.text + " ~" + b.text + ")", a.matches, sum}
	case 2:
		triple := func(d *modelDocument) float64 { return 3 * sum(d) }
		return modelQuery{"(" + a.text + " " + b.text + ")=>{$weight: 3}", func(d *modelDocument) bool { return a.matches(d) && b.matches(d) }, triple}
	case 3:
		return unscored("(-"+a.text+")", func(d *modelDocument) bool { return !a.matches(d) })
	}
	return modelQuery{"(" + a.text + " | " + b.text + ")", func(d *modelDocument) bool { return a.matches(d) || b.matches(d) }, sum}
}

var punctuation = regexp.MustCompile(`[^\pL\d]`)

// generatePattern returns a way to write a term, or a part of it, and the terms in lower case that it selects.
func (m *model) generatePattern(term string) (text string, matches func(string) bool) {
	escape := func(s string) string { return punctuation.ReplaceAllString(s, `\$0`) }
	lower := []rune(strings.ToLower(term))
	head, tail := string(lower[:min(2, len(lower))]), string(lower[max(0, len(lower)-2):])
	switch m.IntN(4) {
	case 0:
		return escape(head) + "*", func(s string) bool { return strings.HasPrefix(s, head) }
	case 1:
		return "*" + escape(tail), func(s string) bool { return strings.HasSuffix(s, tail) }
	case 2:
		return "*" + escape(tail) + "*", func(s string) bool { return strings.Contains(s, tail) }
	}
	glob := pick(m, []string{"?", "*", "??", "*?"}) + escape(tail) + pick(m, []string{"", "*"})
	return "w'" + glob + "'", func(s string) bool { return must(path.Match(glob, s)) }
}

func (m *model) generateTags() modelQuery {
	var texts []string
	var tests []func(string) bool
	for range 1 + m.IntN(2) {
		tag := m.generateTag()
		text := pick(m, []string{punctuation.ReplaceAllString(tag, `\$0`), `"` + tag + `"`, m.addParam(tag)})
		test := func(s string) bool { return s == strings.ToLower(tag) }
		if m.IntN(4) == 0 {
			text, test = m.generatePattern(tag)
		}
		texts = append(texts, text)
		tests = append(tests, test)
	}
	return unscored("@tag:{"+strings.Join(texts, " | ")+"}", func(d *modelDocument) bool {
		for tag := range strings.SplitSeq(strings.ToLower(strings.Join(d.tags, ",")), ",") {
			if tag != "" && slices.ContainsFunc(tests, func(test func(string) bool) bool { return test(strings.TrimSpace(tag)) }) {
				return true
			}
		}
		return false
	})
}

func (m *model) generateRange() modelQuery {
	a, b := m.generateNumber(), m.generateNumber()
	forms := []struct {
		text string
		test func(float64) bool
	}{
		{fmt.Sprintf(":[%v %v]", a, b), func(n float64) bool { return a <= n && n <= b }},
		{fmt.Sprintf(":[(%v (%v]", a, m.addParam(fmt.Sprint(b))), func(n float64) bool { return a < n && n < b }},
		{fmt.Sprintf(":[-inf (%v]", b), func(n float64) bool { return n < b }},
		{fmt.Sprintf(":[%v]", a), func(n float64) bool { return n == a }},
		{fmt.Sprintf(">=%v", a), func(n float64) bool { return n >= a }},
		{fmt.Sprintf(" < %v", a), func(n float64) bool { return n < a }},
	}
	form := pick(m, forms)
	return unscored("@n"+form.text, func(d *modelDocument) bool { return slices.ContainsFunc(d.numbers, form.test) })
}

func (m *model) generateCondition() modelQuery {
	switch m.IntN(4) {
	case 0:
		return unscored("(*)", func(*modelDocument) bool { return true })
	case 1:
		return unscored("ismissing(@tag)", func(d *modelDocument) bool { return len(d.tags) == 0 })
	case 2:
		radius, target := float64(m.IntN(12)), m.generateVector()
		text := fmt.Sprintf("@v:[VECTOR_RANGE %v %s]", radius, m.addParam(blobOf(target)))
		return unscored(text, func(d *modelDocument) bool { return d.distanceTo(target) <= radius })
	}
	// Near the equator, a degree is 111 km. No distance on the grid is close to one of these radii.
	center, degrees := m.generatePoint(), pick(m, []float64{0.5, 1.2, 1.7, 2.5})
	return unscored(fmt.Sprintf("@at:[%v %v %v km]", center[0], center[1], 111*degrees), func(d *modelDocument) bool {
		return slices.ContainsFunc(d.points, func(p [2]float64) bool { return math.Hypot(p[0]-center[0], p[1]-center[1]) < degrees })
	})
}

func isModelStopword(word string) bool { return word == "the" || word == "and" }

func wordsOf(text string) []string {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return r == ' ' || r == ',' || r == '-' || r == '.' })
	return slices.DeleteFunc(words, isModelStopword)
}

func (m *model) generateQueryWord() string {
	for {
		if word := strings.ToLower(m.generateWord()); !isModelStopword(word) {
			return word
		}
	}
}

// wordTest reports whether a word of a text field is one that a query seeks.
type wordTest func(field int, word string) bool

func (d *modelDocument) weighWords(test wordTest) (sum float64) {
	for field, values := range d.texts {
		for _, word := range wordsOf(strings.Join(values, " ")) {
			if test(field, word) {
				sum += textWeights[field]
			}
		}
	}
	return sum
}

// scoreWord returns BM25 for one word.
func (m *model) scoreWord(test wordTest) func(d *modelDocument) float64 {
	anyWord := func(int, string) bool { return true }
	documents := float64(len(m.live))
	statistics := sync.OnceValues(func() (with, length float64) {
		for _, d := range m.live {
			with += min(d.weighWords(test), 1)
			length += d.weighWords(anyWord)
		}
		return with, length / documents
	})
	return func(d *modelDocument) float64 {
		with, average := statistics()
		f := d.weighWords(test)
		idf := math.Log(1 + (documents-with+0.5)/(with+0.5))
		return idf * f * 2.2 / (f + 1.2*(0.25+0.75*d.weighWords(anyWord)/average))
	}
}

func (m *model) generateScope() (text string, includes [2]bool) {
	i := m.IntN(4)
	return []string{"", "@title|body:", "@title:", "@body:"}[i], [2]bool{i != 3, i != 2}
}

func isFormOf(sought string) wordTest {
	root := func(word string) string { return cmp.Or(modelStems[word], word) }
	return func(field int, word string) bool { return word == sought || field == 0 && root(word) == root(sought) }
}

func (m *model) generateWordQuery() modelQuery {
	sought := m.generateQueryWord()
	text, selects := pick(m, []string{sought, strings.ToUpper(sought), m.addParam(sought)}), isFormOf(sought)
	switch m.IntN(4) {
	case 0:
		var matches func(string) bool
		text, matches = m.generatePattern(sought)
		selects = func(_ int, word string) bool { return matches(word) }
	case 1:
		text = "%" + sought + "%"
		selects = func(_ int, word string) bool { return isWithinOneEdit([]rune(word), []rune(sought)) }
	}
	scope, includes := m.generateScope()
	test := func(field int, word string) bool { return includes[field] && selects(field, word) }
	return modelQuery{scope + text, func(d *modelDocument) bool { return d.weighWords(test) > 0 }, m.scoreWord(test)}
}

func isWithinOneEdit(a, b []rune) bool {
	if len(a) == 0 || len(b) == 0 {
		return len(a)+len(b) <= 1
	}
	if a[0] == b[0] {
		return isWithinOneEdit(a[1:], b[1:])
	}
	return slices.Equal(a[1:], b) || slices.Equal(a, b[1:]) || slices.Equal(a[1:], b[1:])
}

func (m *model) generatePhrase() modelQuery {
	first, second := m.generateQueryWord(), m.generateQueryWord()
	scope, includes := m.generateScope()
	matches := func(d *modelDocument) bool {
		for field, values := range d.texts {
			for _, value := range values {
				if includes[field] && strings.Contains(" "+strings.Join(wordsOf(value), " ")+" ", " "+first+" "+second+" ") {
					return true
				}
			}
		}
		return false
	}
	a := m.scoreWord(func(field int, word string) bool { return includes[field] && word == first })
	b := m.scoreWord(func(field int, word string) bool { return includes[field] && word == second })
	text := scope + `"` + first + pick(m, []string{" ", " the "}) + second + `"`
	return modelQuery{text, matches, func(d *modelDocument) float64 { return a(d) + b(d) }}
}

// generateNameQuery returns a name such as INV-1001 without quotes, which may have a star at either end.
func (m *model) generateNameQuery() modelQuery {
	name := pick(m, modelNames)
	if m.IntN(3) == 0 {
		name = "*" + strings.TrimPrefix(name, "g")
	}
	if m.IntN(3) == 0 {
		name += "*"
	}
	scope, includes := m.generateScope()
	globs := wordsOf(name)
	fits := func(glob, word string) bool { return must(path.Match(glob, word)) }
	matches := func(d *modelDocument) bool {
		for field, values := range d.texts {
			for _, value := range values {
				for words := wordsOf(value); includes[field] && len(words) >= len(globs); words = words[1:] {
					if slices.EqualFunc(globs, words[:len(globs)], fits) {
						return true
					}
				}
			}
		}
		return false
	}
	var scores []func(d *modelDocument) float64
	for _, glob := range globs {
		scores = append(scores, m.scoreWord(func(field int, word string) bool { return includes[field] && fits(glob, word) }))
	}
	return modelQuery{scope + name, matches, sumScores(scores)}
}

func sumScores(scores []func(d *modelDocument) float64) func(d *modelDocument) float64 {
	return func(d *modelDocument) (sum float64) {
		for _, score := range scores {
			sum += score(d)
		}
		return sum
	}
}

func (d *modelDocument) positionsOf(test wordTest) (positions []int) {
	position := 0
	for field, values := range d.texts {
		for i, value := range values {
			position += min(i, 1) * 99
			for _, word := range wordsOf(value) {
				position++
				if test(field, word) {
					positions = append(positions, position)
				}
			}
		}
	}
	return positions
}

func (m *model) generateProximity() modelQuery {
	words := []string{m.generateQueryWord(), m.generateQueryWord(), m.generateQueryWord()}[:2+m.IntN(2)]
	slop, inOrder := pick(m, []int{0, 1, 3, 100}), m.IntN(2) == 0
	var canComplete func(d *modelDocument, chosen []int) bool
	canComplete = func(d *modelDocument, chosen []int) bool {
		if len(chosen) == len(words) {
			return slices.Max(chosen)-slices.Min(chosen)+1-len(words) <= slop
		}
		return slices.ContainsFunc(d.positionsOf(isFormOf(words[len(chosen)])), func(position int) bool {
			isBehind := len(chosen) == 0 || position > chosen[len(chosen)-1]
			return (isBehind || !inOrder) && canComplete(d, append(slices.Clone(chosen), position))
		})
	}
	var scores []func(d *modelDocument) float64
	for _, word := range words {
		scores = append(scores, m.scoreWord(isFormOf(word)))
	}
	return modelQuery{
		fmt.Sprintf("(%s)=>{$slop: %d; $inorder: %v;}", strings.Join(words, " "), slop, inOrder),
		func(d *modelDocument) bool { return canComplete(d, nil) },
		sumScores(scores),
	}
}
