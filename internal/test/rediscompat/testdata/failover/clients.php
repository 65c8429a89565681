<?php
// Increments a counter with the library that the argument names, and prints each acknowledged value.
// The test replaces each "example" comment with the code of the manual that it names.
declare(strict_types=1);

function connect(string $name, ?string $password): object
{
    if (str_starts_with($name, 'predis')) {
        require_once 'Predis/autoload.php';
    }
    switch ($name) {
        case 'phpredis':
            // example: docs/examples/phpredis.php
            return $client;
        case 'predis':
            // example: docs/examples/predis.php
            return $client;
        case 'phpredis-cluster':
            // example: docs/examples/phpredis-cluster.php
            return $client;
        default:
            // example: docs/examples/predis-cluster.php
            return $client;
    }
}

for ($client = null; ; usleep(50_000)) {
    try {
        $client ??= connect($argv[1], getenv('PASSWORD') ?: null);
        $value = $client->incr($argv[1]);
        echo is_int($value) ? "counter $value\n" : "no reply\n";
    } catch (Exception $e) {
        echo get_class($e), ': ', $e->getMessage(), "\n";
        $client = null;
    }
}
