package router

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/ops/health"
)

var (
	archiveLate    = newDesc("archive_late", "1 = a primary's archive has no restore point from the last 60 seconds. An error-free first base, also after a promotion, may take an hour.")
	archiveNewest  = newDesc("archive_newest_point_seconds", "Unix time of the newest uploaded restore point; 0 = none.")
	archiveOldest  = newDesc("archive_oldest_point_seconds", "Unix time of the oldest restore point; 0 = none.")
	archiveSpool   = newDesc("archive_spool_bytes", "Size of the segments that the archiver has not uploaded yet.")
	archiveBase    = newDesc("archive_base_running", "1 = the archiver is copying all keys for a base.")
	archiveBytes   = newDesc("archive_bytes", "Size of the archive; 0 = unknown.")
	archiveGrowth  = newDesc("archive_daily_growth_bytes", "Bytes added to the archive in the last day, without deducting what retention has deleted. It is extrapolated for a younger archive.")
	archiveDiskLow = newDesc("archive_disk_low", "1 = an archive in a directory is paused because its disk is nearly full, or will be soon.")
)

func emitArchive(to chan<- prometheus.Metric, s *health.ArchiveStatus) {
	if s == nil {
		s = new(health.ArchiveStatus)
	}
	emit(to, archiveLate, prometheus.GaugeValue, float64(command.BoolToInt(s.Late)))
	emit(to, archiveNewest, prometheus.GaugeValue, float64(s.Newest)/1000)
	emit(to, archiveOldest, prometheus.GaugeValue, float64(s.Oldest)/1000)
	emit(to, archiveSpool, prometheus.GaugeValue, float64(s.SpoolBytes))
	emit(to, archiveBase, prometheus.GaugeValue, float64(command.BoolToInt(s.Base)))
	emit(to, archiveBytes, prometheus.GaugeValue, float64(s.Bytes))
	emit(to, archiveGrowth, prometheus.GaugeValue, float64(s.Growth))
	emit(to, archiveDiskLow, prometheus.GaugeValue, float64(command.BoolToInt(!s.ReadOnly && s.IsDiskLow())))
}
