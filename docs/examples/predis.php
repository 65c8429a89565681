// Predis with Sentinel; see docs/connecting.md. Delete the lines marked "TLS" unless you use it.
//
// Predis never returns to a sentinel that has failed, so a long-running process needs a new client after an
// exception.
$options = ['timeout' => 1, 'read_write_timeout' => 2];
$options += ['scheme' => 'tls', 'ssl' => ['cafile' => 'ca.pem']]; // TLS
$sentinels = array_map(fn (int $n): array => ['host' => "router-$n", 'port' => 26379] + $options, [0, 1, 2]);
$client = new Predis\Client($sentinels, [
    'replication' => 'sentinel', 'service' => 'mymaster', 'parameters' => ['password' => $password] + $options,
]);
