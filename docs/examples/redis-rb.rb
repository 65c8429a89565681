# redis-rb with Sentinel; see docs/connecting.md. Delete the lines marked "TLS" unless you use it.
#
# This is redis-rb 4.8. From 5.0, write name: "mymaster" instead of url.
options = {connect_timeout: 1, read_timeout: 2, write_timeout: 2, reconnect_attempts: 0}
options.update(ssl: true, ssl_params: {ca_file: "ca.pem"}) # TLS
sentinels = %w[router-0 router-1 router-2].map { |host| {host: host, port: 26379} }
client = Redis.new(url: "redis://mymaster", sentinels: sentinels, password: password, **options)
