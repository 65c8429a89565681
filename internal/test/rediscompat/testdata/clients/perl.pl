# Perl's Redis module: pipelined callbacks, transactions, reconnects.
use strict;
use warnings;
use Redis;
$| = 1;
my $db = Redis->new(server => "127.0.0.1:$ARGV[0]", reconnect => 10, every => 10_000);
while (<STDIN>) {
	$db->ping;
	$db->set("n:$_" => $_, sub { }) for 1 .. 50;
	$db->wait_all_responses;
	print join(',', sort $db->keys('n:*')), "\n";
	$db->multi;
	$db->incr('n:1');
	$db->get('n:1');
	print join(',', $db->exec), ' ', $db->setnx('n:1', 5), ' ', $db->getset('n:1', 7), ' ', $db->append('n:1', 8), "\n";
	eval { $db->incrby('n:1', 'x') };
	print $@ =~ /(ERR [^,]*)/, "\n.\n";
}
