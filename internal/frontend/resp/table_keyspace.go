package resp

// keyspaceCommands returns the table rows of the commands that iterate over the keys.
func keyspaceCommands() []commandSpec {
	return []commandSpec{
		{name: "randomkey", differs: "a key after a large gap between hashes is drawn more often.", exclusive: true, noMulti: true, run: keyspaceFamily.run((*keyspaceHandler).randomKey)},
		{name: "scan", differs: "keys come in the order of their hashes, and a cursor stays good for ever.", exclusive: true, noMulti: true, run: keyspaceFamily.run((*keyspaceHandler).scan)},
		{name: "keys", differs: "an answer above 32 MiB is an error that names SCAN.", exclusive: true, noMulti: true, run: keyspaceFamily.run((*keyspaceHandler).keys)},
	}
}
