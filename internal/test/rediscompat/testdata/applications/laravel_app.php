<?php // Laravel's queue and its worker, through phpredis.
require 'Illuminate/Queue/autoload.php';
require 'Illuminate/Events/autoload.php';

use Illuminate\Container\Container;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Events\Dispatcher;
use Illuminate\Queue\{Capsule\Manager, Events\JobFailed, Worker, WorkerOptions};
use Illuminate\Redis\RedisManager;

function connect(): Manager {
	global $argv;
	$app = Container::setInstance(new Container);
	$app->instance('redis', new RedisManager($app, 'phpredis', ['default' => ['host' => '127.0.0.1', 'port' => (int) $argv[1], 'database' => 5]]));
	$app->instance(Illuminate\Contracts\Events\Dispatcher::class, $events = new Dispatcher($app));
	$events->listen(JobFailed::class, fn ($e) => report("failed: {$e->exception->getMessage()}, attempt {$e->job->attempts()}"));
	$queues = new Manager($app);
	$queues->addConnection(['driver' => 'redis', 'connection' => 'default', 'queue' => 'live', 'retry_after' => 5, 'block_for' => 1]);
	return $queues;
}

function report(string $text): void { Container::getInstance()['redis']->rpush('results', $text); }

function result(): string { return Container::getInstance()['redis']->blpop('results', 0)[1]; }

class Jobs {
	public function add($job, array $numbers): void { $job->delete(); report((string) array_sum($numbers)); }
	public function digest($job, string $data): void { $job->delete(); report(md5($data)); }
	public function record($job, string $name): void { echo "done $name\n"; $job->delete(); }
	public function flaky($job, int $failures): void {
		if ($job->attempts() <= $failures) throw new LogicException('not yet');
		$job->delete();
		report("attempt {$job->attempts()}");
	}
}

// Reconnect ends the worker's loop after an error of the connection. A supervisor would restart the process.
class Reconnect implements ExceptionHandler {
	public function report(Throwable $e) { if (!$e instanceof LogicException) throw $e; }
	public function shouldReport(Throwable $e) { return true; }
	public function render($request, Throwable $e) {}
	public function renderForConsole($output, Throwable $e) {}
}

function newWorker(Manager $queues): Worker {
	return new Worker($queues->getQueueManager(), $queues->getContainer()[Illuminate\Contracts\Events\Dispatcher::class], new Reconnect, fn () => false);
}

// The worker's first pop releases all due jobs in one script.
function workOnBacklog(int $jobs): void {
	$queue = ($queues = connect())->getConnection();
	$db = $queue->getConnection();
	foreach (array_chunk(range(1, $jobs), 1000) as $numbers) {
		$db->pipeline(fn () => array_map(fn (int $n) => $queue->later($n - $jobs - 1, 'Jobs@add', [$n], 'backlog'), $numbers));
	}
	[$worker, $start, $done] = [newWorker($queues), microtime(true), 0];
	do {
		$worker->runNextJob('default', 'backlog', new WorkerOptions(sleep: 0));
		$seconds ??= microtime(true) - $start;
	} while ($db->lpop('results') == $done + 1 && ++$done < 100);
	echo $seconds, "\n", $db->zcard('queues:backlog:delayed'), " delayed, $done done, ", $done + $db->llen('queues:backlog'), " released\n";
	echo $db->client()->getLastError();
	$queue->clear('backlog');
}

if (isset($argv[3])) {
	workOnBacklog((int) $argv[3]);
	exit;
}

while (isset($argv[2])) {
	try {
		$worker = newWorker(connect());
		while (true) $worker->runNextJob('default', $argv[2], new WorkerOptions(sleep: 0, maxTries: 3));
	} catch (Exception) {
		usleep(100_000);
	}
}

$queue = connect()->getConnection();
$queue->push('Jobs@add', [2, 3]);
echo 'enqueue ', result(), "\n";
$queue->later(1, 'Jobs@add', [1, 1]);
echo 'schedule ', result(), "\n";
foreach ([2, 3] as $failures) {
	$queue->push('Jobs@flaky', $failures);
	echo 'retry ', result(), "\n";
}
$queue->push('Jobs@digest', str_repeat('large', 1_000_000));
echo '5 MB ', result(), "\n";
$queue->bulk(array_fill(0, 100, 'Jobs@add'), [1], 'idle');
$queue->later(3600, 'Jobs@add', [1], 'idle');
$reserved = $queue->pop('idle');
echo 'inspect ', json_encode([$queue->size('idle'), $reserved->getName(), $reserved->attempts(), $queue->clear('idle'), $queue->size('idle')]), "\n.\n";

while (($line = fgets(STDIN)) !== false) {
	[$name, $job] = explode(' ', trim($line));
	try {
		$queue ??= connect()->getConnection();
		$queue->push('Jobs@record', $job, $name);
		// phpredis keeps the error of a script for getLastError, and Laravel does not ask.
		echo $queue->getConnection()->client()->getLastError() ?? 'ok', "\n";
	} catch (Exception $e) {
		echo $e->getMessage(), "\n";
		$queue = null;
	}
}
