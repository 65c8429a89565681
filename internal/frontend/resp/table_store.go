package resp

import "github.com/distributedstorage/ds/internal/coord/status"

// storeCommands are the store's own commands, all under the name DS.
func storeCommands() []commandSpec {
	return []commandSpec{
		{name: "ds"},
		{name: "ds|servers", asks: true, run: dsFamily.run((*dsHandler).servers), render: renderStatus(status.DecodeServers, appendServers)},
		{name: "ds|why", asks: true, run: dsFamily.run((*dsHandler).why), render: renderStatus(status.DecodeWhy, appendWhy)},
		{name: "ds|converged", asks: true, run: dsFamily.run((*dsHandler).converged), render: renderStatus(status.DecodeConvergence, appendConvergence)},
		{name: "ds|keys", exclusive: true, asks: true, run: dsFamily.run((*dsHandler).keys)},
		{name: "ds|resize", asks: true, run: dsFamily.run((*dsHandler).resize), render: renderStatus(status.DecodeResizing, appendResizing)},
		{name: "ds|scrub", asks: true, run: dsFamily.run((*dsHandler).scrub), render: renderStatus(status.DecodeScrub, appendScrub)},
		{name: "ds|routers", run: dsFamily.run((*dsHandler).routers)},
		{name: "ds|lead", run: dsFamily.run((*dsHandler).lead)},
		{name: "ds|help", run: stateless(subcommandHelp)},
	}
}
