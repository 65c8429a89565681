package sentinel

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/spec"
)

// Redis Sentinel has about 40 channels, with names of up to 34 bytes.
const (
	maxSubscriptions = 64 // of a client's channels and patterns together
	maxChannel       = 64 // bytes
)

func (c *client) subscriptionsLocked() int { return len(c.mu.channels) + len(c.mu.patterns) }

// changeSubscriptionsLocked implements (P)SUBSCRIBE and (P)UNSUBSCRIBE. It reports whether the connection
// stays open.
func (c *client) changeSubscriptionsLocked(name string, args []string) bool {
	list, adds := &c.mu.channels, !strings.HasSuffix(name, "unsubscribe")
	if name[0] == 'p' {
		list = &c.mu.patterns
	}
	switch {
	case slices.ContainsFunc(args, func(channel string) bool { return len(channel) > maxChannel }):
		return c.sendLocked(errorReply(fmt.Sprintf("ERR the Sentinel port allows channel names of %d bytes", maxChannel)))
	case len(args) > 0:
	case adds:
		return c.sendLocked(errorReply(command.ArityError(name)))
	case len(*list) == 0:
		return c.sendLocked(pushReply{name, nil, c.subscriptionsLocked()})
	default:
		args = slices.Clone(*list)
	}
	if adds && !c.subscriber.Swap(true) {
		view := c.server.watchMaster() // before the reply, so that no later change is missed
		c.server.tasks.Go(func() { c.publishMasters(view) })
	}
	for _, channel := range args {
		*list = slices.DeleteFunc(*list, func(s string) bool { return s == channel })
		if adds && c.subscriptionsLocked() == maxSubscriptions {
			return c.sendLocked(errorReply(fmt.Sprintf("ERR the Sentinel port allows %d subscriptions per connection", maxSubscriptions)))
		}
		if adds {
			*list = append(*list, strings.Clone(channel)) // an inline argument would retain its line
		}
		if !c.sendLocked(pushReply{name, channel, c.subscriptionsLocked()}) {
			return false
		}
	}
	if adds {
		c.promptLookupLocked()
	}
	return true
}

// promptLookupLocked makes a new subscriber ask for the leader, once. It may have missed a failover, and
// Lettuce asks only after an event. Rejected: +switch-master, on which ioredis drops its connection.
func (c *client) promptLookupLocked() {
	if view := c.server.watchMaster(); !c.mu.prompted {
		c.mu.prompted = c.publishLocked("+reset-master", c.masterEvent(view.latest))
	}
}

// masterEvent returns the message of an event that concerns the master.
func (c *client) masterEvent(master int) string {
	n := c.getNode(master)
	return fmt.Sprintf("master %s %s %d", c.server.cfg.Name, n.Host, n.Port)
}

// publishMasters sends the events for each new master, until the connection ends. view is from the time of the
// subscription.
func (c *client) publishMasters(view masterView) {
	cfg, previous := &c.server.cfg, view.latest
	informed := view.master != noMaster // otherwise the client may have another master from another sentinel
	var timeout, due <-chan time.Time
	for {
		if view.leader >= 0 {
			timeout = nil
		} else if timeout == nil && cfg.LeaderlessLimit > 0 {
			timeout = time.After(cfg.LeaderlessLimit)
		}
		select {
		case <-view.leaderChanged:
		case <-view.siteChanged:
		case <-due:
			c.publishSwitch(previous, view.master)
			previous, informed, due = view.master, true, nil
		case <-timeout:
			c.socket.Close()
			return
		case <-c.ended:
			return
		}
		wasPrimary := view.isPrimary
		view = c.server.watchMaster()
		isDemoted := wasPrimary && !view.isPrimary
		if isDemoted && cfg.OtherSite == nil { // only the other site's sentinels will know the next master
			c.socket.Close()
			return
		}
		if view.master == noMaster {
			due = nil
		} else if due == nil && (view.master != previous || !informed) {
			informed, due = false, time.After(cfg.SwitchDelay)
		}
	}
}

// publishSwitch sends the events of one failover or switchover.
func (c *client) publishSwitch(previous, master int) {
	name, from, to := c.server.cfg.Name, c.getNode(previous), c.getNode(master)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.publishLocked("+switch-master", fmt.Sprintf("%s %s %d %s %d", name, from.Host, from.Port, to.Host, to.Port))
	// node-redis does not subscribe to +switch-master, but asks again after this event.
	c.publishLocked("-odown", c.masterEvent(master))
}

// publishLocked sends a message once for each subscription that matches the channel.
func (c *client) publishLocked(channel, message string) (sent bool) {
	if slices.Contains(c.mu.channels, channel) {
		sent = c.sendLocked(pushReply{"message", channel, message})
	}
	for _, pattern := range c.mu.patterns {
		if match, _ := spec.Match([]byte(pattern), []byte(channel)); match {
			sent = c.sendLocked(pushReply{"pmessage", pattern, channel, message})
		}
	}
	return sent
}
