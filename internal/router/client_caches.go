package router

// invalidateCachesAfterCrash invalidates all client caches once the writes that a crashed router left
// unanswered are settled. Such a write may have reached one server only. It takes effect when that server
// returns, without a command that would invalidate its key.
func (r *Router) invalidateCachesAfterCrash() {
	r.mu.Lock()
	settled := r.mu.suspects && !r.mu.core.Vitals().Suspects
	r.mu.suspects = r.mu.suspects && !settled
	r.mu.Unlock()
	if port := r.front.port.Load(); settled && port != nil {
		port.InvalidateCaches()
	}
}
