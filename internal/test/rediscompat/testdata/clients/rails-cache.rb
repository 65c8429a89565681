# redis-rb, and the cache store of Rails.
require 'redis'
require 'active_support'
require 'active_support/cache'
require 'active_support/cache/redis_cache_store'
require 'active_support/notifications'
require 'active_support/core_ext/numeric/time'
$stdout.sync = true
url = "redis://127.0.0.1:#{ARGV[0]}"
cache = ActiveSupport::Cache::RedisCacheStore.new(url: "#{url}/1", namespace: 'app', reconnect_attempts: 1)
db = Redis.new(url: url)

while $stdin.gets
  p cache.write('user', { id: 7 }, expires_in: 60), cache.read('user'), cache.fetch('lazy') { 'made' }, cache.exist?('none')
  p cache.increment('hits'), cache.increment('hits', 5, expires_in: 60), cache.decrement('hits'), cache.write('user', 1, unless_exist: true)
  cache.write_multi('a' => 1, 'b' => 2)
  p cache.read_multi('a', 'b', 'none'), cache.fetch_multi('a', 'c') { |name| name * 2 }, cache.delete('a'), (cache.delete_matched('*'); cache.read('b'))
  p db.multi { |tx| tx.set('x', 1); tx.incr('x'); tx.expire('x', 60) }, db.pipelined { |pipe| pipe.get('x'); pipe.exists?('x') }
  p db.watch('x') { db.multi { |tx| tx.incr('x') } }, db.scan_each(match: '*').to_a, db.set('x', 2, nx: true), db.getset('x', 9), db.del('x')
  begin
    db.call('NOPE')
  rescue Redis::CommandError => e
    puts e.message
  end
  puts '.'
end
