<?php // phpredis: a connection for each request, pipelines, transactions, scans, sessions.
while (fgets(STDIN) !== false) {
	$db = new Redis();
	$db->connect('127.0.0.1', (int) $argv[1]);
	$db->setOption(Redis::OPT_SERIALIZER, Redis::SERIALIZER_PHP);
	$db->setOption(Redis::OPT_PREFIX, 'app:');
	$db->setOption(Redis::OPT_SCAN, Redis::SCAN_RETRY);
	$out = [$db->set('user', ['id' => 7], ['nx', 'ex' => 60]), $db->get('user'), $db->set('user', 1, ['nx']), $db->ttl('user') > 50];
	$out[] = $db->multi()->setex('a', 60, 'x')->get('a')->del('a')->exec();
	$out[] = $db->pipeline()->incr('n')->incrBy('n', 5)->decr('n')->exec();
	$db->watch('n');
	$out[] = $db->multi()->incr('n')->exec();
	$db->mSet(['k1' => 1, 'k2' => 2, 'k3' => 3]);
	$keys = [];
	for ($at = null; ($found = $db->scan($at, 'app:k*', 2)) !== false;) $keys = array_merge($keys, $found);
	sort($keys);
	$out[] = [$keys, $db->mGet(['k1', 'k2', 'none']), $db->exists('k1', 'none'), $db->type('k1') == Redis::REDIS_STRING];
	$out[] = [$db->rawCommand('NOPE'), $db->getLastError(), $db->unlink(['k1', 'k2']), $db->select(3), $db->dbSize()];
	echo json_encode($out), "\n.\n";
	$db->close();
}
