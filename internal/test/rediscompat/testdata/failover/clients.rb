# Increments a counter with redis-rb, and prints each acknowledged value.
# The test replaces the "example" comment with the code of the manual that it names.
require "redis"

$stdout.sync = true
password = ENV["PASSWORD"]
# example: docs/examples/redis-rb.rb
loop do
  begin
    puts "counter #{client.incr(ARGV[0])}"
  rescue StandardError => e
    puts e.inspect
  end
  sleep 0.05
end
