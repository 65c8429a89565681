<?php // Laravel's cache, locks and limiters, through Predis and through phpredis.
require 'Illuminate/Redis/autoload.php';
require 'Illuminate/Cache/autoload.php';
require 'Predis/autoload.php';

use Illuminate\Cache\{RateLimiter, RedisStore, Repository};
use Illuminate\Redis\RedisManager;

while (fgets(STDIN) !== false) {
	foreach (['predis', 'phpredis'] as $driver) {
		$redis = new RedisManager(new stdClass, $driver, ['options' => ['prefix' => "$driver:"], 'default' => ['host' => '127.0.0.1', 'port' => (int) $argv[1], 'database' => 0]]);
		$store = new RedisStore($redis, 'cache');
		$cache = new Repository($store);
		$out = [$cache->put('user', ['id' => 7], 60), $cache->get('user'), $cache->add('user', 1, 60), $cache->add('new', 1, 60), $cache->many(['new', 'none'])];
		$out[] = [$cache->increment('hits'), $cache->increment('hits', 4), $cache->decrement('hits'), $cache->remember('lazy', 60, fn () => 'made'), $cache->pull('lazy'), $cache->forever('ever', 1), $cache->forget('ever')];
		$out[] = $cache->putMany(['a' => 1, 'b' => 2], 60);
		$lock = $store->lock('report', 10);
		$other = $store->lock('report', 10);
		$out[] = [$lock->get(), $other->get(), $other->release(), $lock->release(), $other->get(), $other->forceRelease()];
		$limiter = new RateLimiter($cache);
		for ($i = 0; $i < 4; $i++) $out[] = $limiter->attempt('login', 2, fn () => 'in', 60);
		$out[] = [$limiter->remaining('login', 2), $limiter->availableIn('login') > 50];
		$out[] = $redis->connection()->funnel('jobs')->limit(2)->releaseAfter(10)->block(0)->then(fn () => 'one of two', fn () => 'full');
		echo $driver, ' ', json_encode($out), "\n";
	}
	echo ".\n";
}
