/*
 * A program for `node --watch`. It appends through snapshots and runs a job, on a server in its own
 * process and on one of the CLI. It writes what it then reads to `$RESULT_FILE`.
 */
import { renameSync, writeFileSync } from 'node:fs';
import { loadConfiguration, runGateway, runServer } from '../../../src/index.ts';
import { createClient } from '../../../src/sdk/client.ts';
import { Queue, Worker } from '../../../src/sdk/jobs/index.ts';
import { startCluster } from '../../../src/testing/index.ts';
import { runRounds } from './watch-rounds.ts';

const { RESULT_FILE: resultFile = '', SERVER_PORT: port } = process.env;

async function exercise(url: string) {
  const client = createClient({ endpoints: [url] });
  const rounds = await runRounds(url);
  const worker = new Worker(client, 'watched', () => 'done');
  const errors: string[] = [];
  worker.on('error', ({ message }) => errors.push(message));
  const queue = new Queue(client, 'watched');
  const { result } = await queue.finished((await queue.add('type', {})).id);
  await worker.close();
  await client.close();
  return { ...rounds, result, errors };
}

const nodes = { n0: { host: '127.0.0.1', port: Number(port) } };
writeFileSync('cluster.json', JSON.stringify({ nodes }));
const configuration = loadConfiguration('cluster.json');
const onError = console.error;
const server = await runServer({ nodeId: 'n0', configuration, dataRoot: 'data', onFatal: onError });
const gateway = await runGateway({ configuration, host: '127.0.0.1', port: 0, onError });
const embedded = await exercise(`http://127.0.0.1:${gateway.port}`);
await gateway.stop();
await server.stop();

const cluster = await startCluster({ servers: 1 });
const child = await exercise(cluster.endpoints[0] ?? '');
await cluster.stop();

writeFileSync(`${resultFile}.part`, JSON.stringify({ embedded, child }));
renameSync(`${resultFile}.part`, resultFile);
