package script

import (
	"maps"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/script/lua"
	"github.com/distributedstorage/ds/internal/kv"
)

// environment holds the global variables at one format level.
type environment struct {
	globals     *lua.Table // of a script or a function
	loadGlobals *lua.Table // of a library's program
}

var earlierEnvironment, newestEnvironment = newEnvironment(kv.LevelDocuments), newEnvironment(kv.LevelSites)

func chooseEnvironment(level kv.FormatLevel) *environment {
	if level < kv.LevelSites {
		return earlierEnvironment
	}
	return newestEnvironment
}

// newEnvironment returns the globals of a level. "server" is Valkey's name for the table "redis". A library's program
// sees it only if the store cannot return to release 0.5.0, which would fail to load that library.
func newEnvironment(level kv.FormatLevel) *environment {
	version, constants := command.ReportedVersion(level), maps.Clone(redisConstants)
	constants["REDIS_VERSION"], constants["REDIS_VERSION_NUM"] = lua.Constant(version.String()), lua.Int(int(version))
	redis := lua.Library(redisFunctions, constants).Value()
	globals := lua.Globals(map[string]lua.Value{
		"redis": redis, "server": redis, "cjson": newJSONLibrary(level).Value(), "cmsgpack": msgpackLibrary.Value(),
		"struct": structLibrary.Value(), "bit": bitLibrary.Value(),
		"os": lua.Library(map[string]lua.Func{"clock": readClock}, nil).Value(),
	})
	loader := lua.Library(map[string]lua.Func{"register_function": registerFunction, "log": logLine}, constants).Strict().Value()
	loadGlobals := map[string]lua.Value{"redis": loader}
	if level >= kv.LevelSites {
		loadGlobals["server"] = loader
	}
	return &environment{globals: globals, loadGlobals: lua.Library(nil, loadGlobals).Strict()}
}
