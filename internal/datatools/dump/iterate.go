package dump

import "io"

// ForEachRecord calls visit for every record. It succeeds only if the file is complete.
func ForEachRecord(from Reader, visit func(*Record) error) error {
	for {
		r, err := from.Next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if err := visit(r); err != nil {
			return err
		}
	}
}

// CopyRecords writes the selected records, and returns the number of keys among them: see DefinesIndexes.
func CopyRecords(to Writer, from Reader, selects func(*Record) bool) (n int64, err error) {
	err = ForEachRecord(from, func(r *Record) error {
		if !selects(r) {
			return nil
		}
		if !DefinesIndexes(r) {
			n++
		}
		return to.Write(r)
	})
	return n, err
}
