package deploy_test

import "testing"

func TestChartToolsHaveRoomForTheStore(t *testing.T) {
	const pod = "CronJob/ds-tools spec.jobTemplate.spec.template.spec"
	const claim = pod + ".volumes.1.ephemeral.volumeClaimTemplate.spec"
	checkRendered(t, map[string]map[string]string{
		"": {claim: "storage:75Gi", pod + ".containers.0.env": "name:TMPDIR value:/scratch"},
		"servers=6,replicationFactor=3,server.storage.size=1.5Ti,jobs.storage=null": {claim: "storage:7680Gi"},
		"jobs.storage.size=5Gi,server.storage.className=fast":                       {claim: "storage:5Gi]] storageClassName:fast"},
		"archive.url=s3://b/p,archive.existingSecret=bucket,router.extraVolumes[0].name=ca": {
			pod + ".containers.0.envFrom": "name:bucket",
			pod + ".volumes.2":            "name:ca",
			pod + ".serviceAccountName":   "ds-store",
		},
	})
}
