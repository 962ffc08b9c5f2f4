// Elects one leader among copies of this program. Stop the leader, and the next one takes over.
// Usage: node elect-leader.mjs [GATEWAY_URL...]
import { once } from 'node:events';
import { createClient } from 'gossip-raft/client';

const urls = process.argv.slice(2);
const client = createClient({ endpoints: urls.length > 0 ? urls : ['http://127.0.0.1:8000'] });
const election = client.election('scheduler');
const stop = new AbortController();
process.once('SIGINT', () => stop.abort());

async function observe() {
  for await (const leader of election.observe()) {
    if (leader) console.log(`the leader is ${leader.holder}`);
  }
}

async function campaign() {
  for (;;) {
    const { token, signal } = await election.campaign(`process ${process.pid}`, {
      signal: stop.signal,
    });
    console.log(`leading with token ${token}`);
    // Do the leader's work here, until the signal aborts.
    if (!signal.aborted) await once(signal, 'abort', { signal: stop.signal });
    console.log('lost the leadership');
  }
}

try {
  await Promise.all([observe(), campaign()]);
} catch (error) {
  if (!stop.signal.aborted) throw error;
} finally {
  // Closing resigns, so the next candidate need not wait for the lease to expire.
  await client.close();
}
