// phpredis with Cluster; see docs/connecting.md. Delete the lines marked "TLS" unless you use it.
//
// Create a new client after an exception.
[$port, $tls] = [6379, null];
[$port, $tls] = [6390, ['cafile' => 'ca.pem']]; // TLS
$seeds = ["router-0:$port", "router-1:$port", "router-2:$port"];
$client = new RedisCluster(null, $seeds, 1.0, 2.0, false, $password, $tls);
