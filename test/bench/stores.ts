import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { StartupError } from '../../src/common/errors/startup-error.ts';
import { connect } from '../../src/sdk/client.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { createTempDirectory, readCpuTimeUs } from './queue-targets.ts';

/* The servers under the BullMQ, steps, events and client benchmarks. */

/** Starts three servers. `url` is the gateway in the leader's process. */
export async function startServers(scope: TeardownScope, program?: string) {
  const cluster = await TestCluster.create(scope, { timing: 'default' });
  const ports = await freePorts(cluster.ids.length);
  for (const [index, id] of cluster.ids.entries()) {
    cluster.extraFlags.set(id, ['--http', String(ports[index])]);
    cluster.startServer(id, [], program);
  }
  cluster.startGateway(program);
  const url = `http://127.0.0.1:${ports[cluster.ids.indexOf(await cluster.leader())]}`;
  await cluster.kill('client');
  const openGrpc = (): ReturnType<typeof connect> => {
    const client = connect({ config: join(cluster.folder, 'client.json') });
    scope.teardown(() => client.close());
    return client;
  };
  const cpuUs = (): number => readCpuTimeUs(cluster.ids.map(id => cluster.process(id)));
  const endpoints = ports.map(port => `http://127.0.0.1:${port}`);
  return { url, endpoints, openGrpc, cpuUs, dataRoot: join(cluster.folder, 'data') };
}

/**
 * Creates a database in a temporary directory and starts its server. Returns a function that reads
 * the CPU time of its processes, in microseconds.
 */
export function startPostmaster(
  scope: TeardownScope,
  port: number,
  extraFlags: readonly string[] = [],
): () => number {
  const command = ['initdb', '-U', 'postgres', '-A', 'trust', '--no-locale'];
  return createAndStart(scope, command, ['-p', String(port), ...extraFlags]);
}

/** Like `startPostmaster`, for a standby of the server at `primaryPort`. */
export function startStandby(
  scope: TeardownScope,
  port: number,
  primaryPort: number,
): () => number {
  const source = ['-h', '127.0.0.1', '-p', String(primaryPort), '-U', 'postgres'];
  return createAndStart(
    scope,
    ['pg_basebackup', '-R', '-c', 'fast', ...source],
    ['-p', String(port)],
  );
}

function createAndStart(
  scope: TeardownScope,
  [creator = '', ...creatorFlags]: readonly string[],
  serverFlags: readonly string[],
): () => number {
  const cwd = createTempDirectory(scope);
  // PostgreSQL refuses to run as root.
  const readId = (flag: string): number => Number(execFileSync('id', [flag, 'postgres']));
  const user = process.getuid?.() === 0 ? { uid: readId('-u'), gid: readId('-g') } : undefined;
  if (user !== undefined) chownSync(cwd, user.uid, user.gid);
  const options = { cwd, stdio: 'ignore', ...user } as const;
  execFileSync(
    findProgram(creator, 'postgresql'),
    ['-D', 'data', '--no-sync', ...creatorFlags],
    options,
  );
  const flags = ['-D', 'data', '-h', '127.0.0.1', '-k', '', ...serverFlags];
  const server = spawn(findProgram('postgres', 'postgresql'), flags, options);
  const exited = once(server, 'exit');
  scope.teardown(async () => {
    // Unlike SIGKILL, this also ends the server's children.
    server.kill('SIGQUIT');
    await exited;
  });
  return () => readCpuTimeUs([server, ...listChildren(server.pid ?? 0)]);
}

/** Lists the children, except autovacuum workers, which can end before their CPU time is read. */
function listChildren(parent: number): { readonly pid: number }[] {
  return execFileSync('ps', ['--ppid', String(parent), '-o', 'pid=,args='], { encoding: 'utf8' })
    .split('\n')
    .filter(line => line !== '' && !line.includes('autovacuum worker'))
    .map(line => ({ pid: Number.parseInt(line, 10) }));
}

/** Searches the PATH, and the directories in which Debian installs PostgreSQL. */
export function findProgram(name: string, debianPackage: string): string {
  const root = '/usr/lib/postgresql';
  const versions = existsSync(root) ? readdirSync(root).toReversed() : [];
  const folders = [
    ...(process.env['PATH'] ?? '').split(':'),
    ...versions.map(version => join(root, version, 'bin')),
  ];
  const path = folders.map(folder => join(folder, name)).find(file => existsSync(file));
  if (path !== undefined) return path;
  throw new StartupError(`${name} is not installed (Debian: ${debianPackage})`);
}
