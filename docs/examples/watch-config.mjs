// Keeps a local copy of the keys under config/, and prints it after every change.
// Usage: node watch-config.mjs [GATEWAY_URL...]
import { createClient } from 'gossip-raft/client';

const urls = process.argv.slice(2);
const client = createClient({ endpoints: urls.length > 0 ? urls : ['http://127.0.0.1:8000'] });
process.once('SIGINT', () => client.close());

// Store a default, unless the key already exists.
await client.kv.compareAndSet('config/mode', { exists: false }, 'off');

// The watch starts with the existing keys. After a failover, it resumes where it left off.
const config = {};
for await (const change of client.kv.watch({ prefix: 'config/', includeExisting: true })) {
  const name = change.key.slice('config/'.length);
  if (change.type === 'put') config[name] = change.value;
  else delete config[name];
  console.log(JSON.stringify(config));
}
