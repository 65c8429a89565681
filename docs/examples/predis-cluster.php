// Predis with Cluster; see docs/connecting.md. Delete the lines marked "TLS" unless you use it.
//
// Create a new client after an exception.
$options = ['port' => 6379, 'timeout' => 1, 'read_write_timeout' => 2, 'password' => $password];
$options = ['port' => 6390, 'scheme' => 'tls', 'ssl' => ['cafile' => 'ca.pem']] + $options; // TLS
$seeds = array_map(fn (int $n): array => ['host' => "router-$n"] + $options, [0, 1, 2]);
$client = new Predis\Client($seeds, ['cluster' => 'redis', 'parameters' => $options]);
