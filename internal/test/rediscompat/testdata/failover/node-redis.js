// Appends unique numbers to the list that the argument names, and prints each acknowledged one.
// node-redis has its default settings, and connects to HAProxy.
const redis = require('redis');
const { setTimeout: sleep } = require('timers/promises');

const writers = 8; // they share the connection, so a fault finds commands in flight
const db = redis.createClient({ url: 'redis://127.0.0.1:6379' });
db.on('error', (e) => console.log(String(e))); // without a listener, a lost connection ends the process
let last = 0;

async function write() {
  for (;;) {
    const number = ++last;
    await db.rPush(process.argv[2], String(number)).then(() => console.log(`counter ${number}`), (e) => console.log(String(e)));
    await sleep(5);
  }
}

db.connect().then(() => Promise.all(Array.from({ length: writers }, write)));
