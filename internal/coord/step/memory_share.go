package step

// GuaranteedShare is the fraction of a budget that it keeps, however much of Config.TotalBytes the others use.
const GuaranteedShare = 4

// ShareOf returns the current limit of a budget of which used bytes are in use, while free bytes of
// Config.TotalBytes are left. free is negative if the total is exceeded.
func ShareOf(budget, used, free int64) int64 {
	return min(budget, max(budget/GuaranteedShare, used+free))
}
