package command

import (
	"math/big"
	"strings"
)

// floatPrecision is the precision of INCRBYFLOAT in bits. Redis uses long double, which has a 64-bit
// mantissa on amd64. With less precision, 0.1 + 0.2 would not yield 0.3.
const floatPrecision = 64

// maxFloatLength limits the text form of a number, in bytes. The largest long double has almost this many
// digits.
const maxFloatLength = 5 << 10

// maxFloatExponent is the largest binary exponent of a long double.
const maxFloatExponent = 16384

// parseFloat parses a number as C's strtold does, but rejects surrounding white space.
func parseFloat(b []byte) (*big.Float, bool) {
	s := string(b)
	if len(s) == 0 || len(s) >= maxFloatLength || strings.ContainsAny(s, "_ \t\n\v\f\r\x00") {
		return nil, false
	}
	number := strings.ToLower(strings.TrimLeft(s, "+-"))
	if len(s)-len(number) > 1 {
		return nil, false
	}
	switch {
	case number == "inf" || number == "infinity":
		return new(big.Float).SetInf(s[0] == '-'), true
	case strings.HasPrefix(number, "0b"), strings.HasPrefix(number, "0o"), strings.Contains(number, "p") && !strings.HasPrefix(number, "0x"):
		return nil, false
	}
	base := 10
	if strings.HasPrefix(number, "0x") {
		base = 0
	}
	f, _, err := big.ParseFloat(s, base, floatPrecision, big.ToNearestEven)
	if err != nil {
		return nil, false
	}
	if exp := f.MantExp(nil); exp > maxFloatExponent {
		return nil, false
	}
	return f, true
}

// appendFloat formats f with up to 17 decimal places and no trailing zeros.
func appendFloat(b []byte, f *big.Float) []byte {
	from := len(b)
	b = f.Append(b, 'f', 17)
	for b[len(b)-1] == '0' {
		b = b[:len(b)-1]
	}
	if b[len(b)-1] == '.' {
		b = b[:len(b)-1]
	}
	if string(b[from:]) == "-0" {
		return append(b[:from], '0')
	}
	return b
}
