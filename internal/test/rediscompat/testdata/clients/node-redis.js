// node-redis: concurrent calls are sent as one pipeline, and multi() as a transaction.
const redis = require('redis');
const db = redis.createClient({ url: `redis://127.0.0.1:${process.argv[2]}`, socket: { reconnectStrategy: () => 50 } });
db.on('error', () => {}); // it connects again
const show = (...values) => console.log(JSON.stringify(values));

async function round() {
  show(await Promise.all([db.set('a', '1'), db.incr('a'), db.get('a'), db.expire('a', 60), db.get('none')]));
  show(await db.multi().set('b', 'x').get('b').del('b').exec());
  await db.executeIsolated(async (one) => {
    await one.watch('a');
    await db.set('a', '9');
    show(await one.multi().get('a').exec().catch((e) => e.constructor.name));
  });
  await db.mSet(Object.fromEntries([...Array(50).keys()].map((i) => [`key:${i}`, `${i}`])));
  const keys = [];
  for await (const key of db.scanIterator({ MATCH: 'key:*', COUNT: 9 })) keys.push(key);
  show(keys.sort());
  show(await db.set('a', 'y', { NX: true }), await db.set('a', 'z', { EX: 9, GET: true }), await db.mGet(['key:1', 'none']), await db.del(keys));
  show(await db.sendCommand(['NOPE']).catch((e) => e.message));
  console.log('.');
}

(async () => {
  await db.connect();
  for await (const _ of require('readline').createInterface({ input: process.stdin })) await round();
  await db.quit();
})();
