package sentinel

import (
	"testing"

	"github.com/distributedstorage/ds/internal/frontend/topology"
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/require"
)

func (r *rig) getRole() health.Role {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.role
}

func (r *rig) setRole(role health.Role) {
	r.mu.Lock()
	r.role = role
	r.mu.Unlock()
	r.elect(0)
}

func (r *rig) getStandby() *health.Standby {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.role == health.RolePrimary {
		return nil
	}
	return &health.Standby{Role: r.role, State: r.state}
}

// setState wakes no watcher, like a report of the archiver.
func (r *rig) setState(state health.StandbyState) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state = state
}

func (r *rig) awaitMaster(want int) {
	r.t.Helper()
	require.Eventually(r.t, "the master", func() bool { return r.watchMaster().master == want })
}

func withOtherSite(c *Config) {
	c.OtherSite = &topology.Router{Host: "west", Ports: topology.Ports{Plain: 7000}}
}

func TestOtherSiteIsNamedWhileItIsThePrimary(t *testing.T) {
	r := newRig(t, withOtherSite)
	r.dial(nil).expect(askAddress, "*2|$1|a|$4|6379|")
	r.setRole(health.RoleStandby)
	for _, states := range [][2]health.StandbyState{
		{health.StandbyDemoting, health.StandbyReplaced}, {health.StandbyReleased, health.StandbyFollowing},
	} {
		r.setState(states[0])
		r.awaitMaster(noMaster)
		c := r.dial(nil)
		c.expect(askAddress, "")
		c.expectClosed()

		r.setState(states[1])
		r.awaitMaster(otherSite)
		r.dial(nil).expect(askAddress, "*2|$4|west|$4|7000|")
		r.dial(nil).expect("SENTINEL master mymaster", "*40|$4|name|$8|mymaster|$2|ip|$4|west|$4|port|$4|7000|")
	}
	r.dial(nil).expect("SENTINEL replicas mymaster", "*1|*42|$4|name|$6|a:6379|")
	r.dial(nil).expect("SUBSCRIBE +reset-master",
		"*3|$9|subscribe|$13|+reset-master|:1|*3|$7|message|$13|+reset-master|$25|master mymaster west 7000|")

	r.elect(-1) // an isolated router does not know whether its site was promoted
	require.Equal(t, r.watchMaster().master, noMaster)
}

func TestSubscribersFollowTheOtherSite(t *testing.T) {
	r := newRig(t, withOtherSite)
	c := r.dial(nil)
	c.expect("SUBSCRIBE +switch-master", "*3|$9|subscribe|$14|+switch-master|:1|")
	r.setState(health.StandbyReleased)
	r.setRole(health.RoleDemoted)
	r.setRole(health.RolePrimary) // a call-off is no event
	r.setRole(health.RoleDemoted)
	r.setState(health.StandbyReplaced)
	c.expect("", "*3|$7|message|$14|+switch-master|$25|mymaster a 6379 west 7000|")
	r.setState(health.StandbyFollowing)
	r.setRole(health.RoleStandby)
	r.elect(1) // nor is the standby's own failover
	r.setRole(health.RolePrimary)
	c.expect("", "*3|$7|message|$14|+switch-master|$25|mymaster west 7000 a 6379|")
}

func TestOnlyThePrimaryNamesAMaster(t *testing.T) {
	r := newRig(t, nil)
	for role, replicas := range map[health.Role]string{health.RoleStandby: "*1|*42|$4|name|$6|a:6379|", health.RoleDemoted: "*0|"} {
		r.setRole(role)
		for _, query := range []string{askAddress, "SENTINEL masters", "SENTINEL master mymaster"} {
			c := r.dial(nil)
			c.expect(query, "")
			c.expectClosed()
		}
		r.dial(nil).expect("SENTINEL replicas mymaster", replicas)
	}
}

func TestSubscribersLearnOfASwitchover(t *testing.T) {
	r := newRig(t, nil)
	subscribe := func() *testConn {
		c := r.dial(nil)
		c.expect("SUBSCRIBE +switch-master", "*3|$9|subscribe|$14|+switch-master|:1|")
		return c
	}
	c := subscribe()
	r.setRole(health.RoleDemoted)
	c.expectClosed()

	c = subscribe()
	r.setRole(health.RoleStandby)
	c.expect("PING", "*2|$4|pong|$0||")
	r.setRole(health.RolePrimary)
	c.expect("", "*3|$7|message|$14|+switch-master|$22|mymaster a 6379 a 6379|")
}
