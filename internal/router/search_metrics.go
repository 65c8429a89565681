package router

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/router/children"
)

var (
	searchState    = newDesc("search_state", "0 = no index, 1 = ready, 2 = catching up, 3 = failing.")
	searchIndexes  = newDesc("search_indexes", "Search indexes that this router's indexer knows.")
	searchMemory   = newDesc("search_memory_bytes", "Memory used by the indexer's process.")
	searchLimit    = newDesc("search_memory_limit_bytes", "The limit on ds_search_memory_bytes, from --search-memory; 0 = there is no index.")
	searchFile     = newDesc("search_file_bytes", "Disk space of the vectors and texts that the indexer keeps outside its memory.")
	searchRestarts = newDesc("search_restarts_total", "Restarts of the indexer after a failure.")

	indexDocuments = newDesc("search_index_documents", "Documents in the index.", "index")
	indexBytes     = newDesc("search_index_bytes", "Memory used by the index.", "index")
	indexFailures  = newDesc("search_index_failures", "Documents that could not be indexed.", "index")
	indexProgress  = newDesc("search_index_progress_ratio", "Progress of the index's build; 1 = it answers.", "index")
)

var searchStateValues = map[health.SearchState]float64{
	health.SearchReady: 1, health.SearchCatchingUp: 2, health.SearchFailing: 3,
}

// searchCollector exports the state of the indexer, which a follower has too.
type searchCollector struct{ cfg *Config }

// NewSearchCollector returns the collector of the metrics of search. A router without Leadership registers its own.
func NewSearchCollector(cfg *Config) prometheus.Collector { return searchCollector{cfg} }

func (searchCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		searchState, searchIndexes, searchMemory, searchLimit, searchFile, searchRestarts,
		indexDocuments, indexBytes, indexFailures, indexProgress,
	} {
		to <- d
	}
}

func (c searchCollector) Collect(to chan<- prometheus.Metric) {
	emitSearch(to, c.cfg.Indexer.State(), c.cfg.SearchMemory)
}

func emitSearch(to chan<- prometheus.Metric, state children.IndexerState, limit int64) {
	s := evaluateIndexer(state, limit)
	if s == nil {
		s = new(health.Search)
	}
	emit(to, searchState, prometheus.GaugeValue, searchStateValues[s.State])
	emit(to, searchIndexes, prometheus.GaugeValue, float64(s.Count))
	emit(to, searchMemory, prometheus.GaugeValue, float64(s.Memory))
	emit(to, searchLimit, prometheus.GaugeValue, float64(s.Limit))
	emit(to, searchFile, prometheus.GaugeValue, float64(s.FileBytes))
	emit(to, searchRestarts, prometheus.CounterValue, float64(state.Restarts))
	for _, x := range s.Indexes {
		emit(to, indexDocuments, prometheus.GaugeValue, float64(x.Documents), x.Name)
		emit(to, indexBytes, prometheus.GaugeValue, float64(x.Bytes), x.Name)
		emit(to, indexFailures, prometheus.GaugeValue, float64(x.Failures), x.Name)
		emit(to, indexProgress, prometheus.GaugeValue, float64(x.Percent)/100, x.Name)
	}
}
