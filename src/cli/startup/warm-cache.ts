/*
 * `node dist/warm-cache.js` fills the code cache of an installation whose servers cannot write it.
 * It runs a temporary cluster, so that the cache also covers elections, replication and requests.
 */

import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { rmSync } from '../../common/platform/held-files.ts';
import { PortReservations } from '../../launcher/port-reservations.ts';
import { buildServerArguments } from '../../launcher/server-arguments.ts';
import { ServerProcess } from '../../launcher/server-process.ts';
import { runCachedBundle } from './cached-bundle.ts';

const timeoutMs = 60_000;
const requests = [
  ['POST', '/put_all', '[{}]'],
  ['POST', '/v1/txn', '{"then":[{"op":"put","key":"a","value":"1"}]}'],
  ['GET', '/v1/kv/a'],
  ['GET', '/v1/cluster'],
  ['GET', '/metrics'],
] as const;

async function runCluster(folder: string): Promise<void> {
  const reservations = new PortReservations();
  const [port0, port1, httpPort, etcdPort] = await Promise.all(
    Array.from({ length: 4 }, () => reservations.reserve()),
  );
  const config = join(folder, 'cluster.json');
  writeFileSync(
    config,
    JSON.stringify({ nodes: { n0: `127.0.0.1:${port0}`, n1: `127.0.0.1:${port1}` } }),
  );
  // n1 takes over when n0 stops, so it has run the code of both roles. It saves its cache last.
  const servers = [{ id: 'n0' }, { id: 'n1', httpPort, etcdPort }].map(
    server =>
      new ServerProcess({
        program: fileURLToPath(import.meta.url),
        args: buildServerArguments({
          ...server,
          config,
          dataDir: folder,
          flags: ['--host', '127.0.0.1'],
        }),
        output: ['ignore', 'inherit'],
        // The installation's RAFT_ variables must not apply. Node.js flags select the cache.
        env: { NODE_OPTIONS: process.env['NODE_OPTIONS'] },
      }),
  );
  try {
    for (const server of servers) {
      server.start();
      const failure = await server.waitForStartup(timeoutMs);
      if (failure !== undefined) throw new Error(`a temporary server ${failure}`);
    }
    await sendRequests(`http://127.0.0.1:${httpPort}`);
  } finally {
    for (const server of servers) await server.stop(timeoutMs);
    reservations.close();
  }
}

async function sendRequests(url: string): Promise<void> {
  const headers = { 'x-deadline-ms': String(timeoutMs) };
  for (const [method, path, body = null] of requests) {
    const response = await fetch(url + path, { method, body, headers });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path} failed on a temporary server: ${text}`);
  }
}

async function warmCache(): Promise<void> {
  const bundle = new URL('cli.cjs', import.meta.url);
  if (process.argv[2] === 'server') return runCachedBundle(bundle, { savesOnlyAtExit: true });
  const cache = new URL('code-cache', bundle);
  rmSync(cache, { recursive: true, force: true });
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-warm-'));
  await runCluster(folder).finally(() => rmSync(folder, { recursive: true }));
  if (!existsSync(cache))
    throw new Error('nothing was written; run this as the owner of the installation');
}

await warmCache().catch((error: Error) => {
  process.stderr.write(`cannot fill the code cache: ${error.message}\n`);
  process.exitCode = 1;
});
