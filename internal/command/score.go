package command

import (
	"bytes"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command/spec"
)

// strtod parses a number as the C function does, except that the number must be the whole text and must not
// be NaN. inRange is false if a finite number became infinite, or a non-zero one zero.
func strtod(text []byte) (f float64, inRange, ok bool) {
	if n, isInt := ParseInt(text); isInt {
		return float64(n), true, true
	}
	s := strings.ToLower(string(text))
	exponent := "e"
	if strings.HasPrefix(strings.TrimLeft(s, "+-"), "0x") {
		if exponent = "p"; !strings.Contains(s, "p") { // Go requires the exponent
			s += "p0"
		}
	}
	f, err := strconv.ParseFloat(s, 64)
	if len(s) < len(text) || strings.Contains(s, "_") || math.IsNaN(f) || errors.Is(err, strconv.ErrSyntax) {
		return 0, false, false
	}
	mantissa, _, _ := strings.Cut(s, exponent)
	return f, err == nil && (f != 0 || strings.Trim(mantissa, "+-0x.") == ""), true
}

// ParseScore parses a score or a weight.
func ParseScore(text []byte) (float64, bool) {
	f, inRange, ok := strtod(text)
	return f, ok && inRange
}

// parseScoreBound parses an end of a range of scores. Redis is more lenient here than with a score: it
// accepts leading white space, an empty text and a number that is out of range.
func parseScoreBound(text []byte) (score float64, exclusive, ok bool) {
	if text, exclusive = bytes.CutPrefix(spec.CString(text), []byte("(")); len(text) == 0 {
		return 0, exclusive, true
	}
	score, _, ok = strtod(bytes.TrimLeft(text, " \t\n\v\f\r"))
	return score, exclusive, ok
}

// appendScore formats a score as Redis 7.2 does: with the fewest digits that identify it.
func appendScore(b []byte, score float64) []byte {
	switch {
	case math.IsInf(score, 1):
		return append(b, "inf"...)
	case math.IsInf(score, -1):
		return append(b, "-inf"...)
	case score == 0 && math.Signbit(score):
		return append(b, "-0"...)
	case math.Abs(score) <= 1<<62 && score == math.Trunc(score):
		return strconv.AppendInt(b, int64(score), 10)
	}
	var buf [32]byte
	mantissa, power, _ := bytes.Cut(strconv.AppendFloat(buf[:0], score, 'e', -1, 64), []byte("e"))
	exponent, _ := strconv.Atoi(string(power))
	decimals := max(0, len(bytes.TrimPrefix(mantissa, []byte("-")))-len("0.")) // of the mantissa
	last := exponent - decimals                                                // the power of ten of the last digit
	if last > -7 && last < 8 || last < 0 && exponent > -4 && exponent < 4 {
		return strconv.AppendFloat(b, score, 'f', -1, 64)
	}
	return append(append(append(b, mantissa...), 'e', power[0]), bytes.TrimLeft(power[1:], "0")...)
}

// ScoreReply returns a double, formatted as Redis formats a score.
func ScoreReply(score float64) Reply { return Reply{Kind: Double, Bytes: appendScore(nil, score)} }

// addScore appends a score to an aggregate reply.
func (r *Reply) addScore(score float64) {
	var buf [32]byte
	r.Add(Reply{Kind: Double, Bytes: appendScore(buf[:0], score)})
}
