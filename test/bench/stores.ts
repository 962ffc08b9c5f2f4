import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { StartupError } from '../../src/common/errors/startup-error.ts';
import { connect } from '../../src/sdk/client.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { SecuredGateway } from '../gateway/auth/secured-gateway.ts';
import { createTempDirectory, readCpuTimeUs } from './queue-targets.ts';
import { deadlineHeaders } from './target.ts';

/* The servers under the BullMQ, steps, events, client, followers and wide benchmarks. */

type ServerOptions = {
  /** Requires TLS and tokens, and creates a token with these grants. */
  readonly grants?: readonly string[] | undefined;
  readonly hasEtcdApi?: boolean;
};

/** Starts three servers. `url` and `etcdEndpoint` belong to the first leader's process. */
export async function startServers(
  scope: TeardownScope,
  program?: string,
  { grants, hasEtcdApi = false }: ServerOptions = {},
) {
  const cluster = await TestCluster.create(scope, {
    timing: 'default',
    ...(grants && { security: 'require' }),
  });
  const { ids } = cluster;
  const ports = await freePorts(2 * ids.length);
  const etcdPorts = ports.splice(ids.length);
  for (const [index, id] of ids.entries()) {
    const etcdFlags = hasEtcdApi ? ['--etcd', String(etcdPorts[index])] : [];
    cluster.extraFlags.set(id, ['--http', String(ports[index]), ...etcdFlags]);
    cluster.startServer(id, [], program);
  }
  cluster.startGateway(program);
  const leaderIndex = ids.indexOf(await cluster.leader());
  const access = grants && (await createAccess(cluster, grants));
  await cluster.kill('client');
  const config = join(cluster.folder, 'client.json');
  const endpoints = ports.map(port => `${access ? 'https' : 'http'}://127.0.0.1:${port}`);
  const takeSnapshot = async (): Promise<void> => {
    const request = { method: 'POST', body: '{}', headers: deadlineHeaders };
    const response = await fetch(`${endpoints[0]}/v1/snapshots`, request);
    assert.ok(response.ok, await response.text());
  };
  return {
    cluster,
    url: endpoints[leaderIndex] as string,
    etcdEndpoint: `127.0.0.1:${etcdPorts[leaderIndex]}`,
    endpoints,
    config,
    access,
    dataRoot: join(cluster.folder, 'data'),
    cpuUs: (): number => readCpuTimeUs(ids.map(id => cluster.process(id))),
    openGrpc(): ReturnType<typeof connect> {
      const client = connect({ config });
      scope.teardown(() => client.close());
      return client;
    },
    takeSnapshot,
    /** Replaces the processes, and adds `limits` to their configuration. */
    async restart(limits: Readonly<Record<string, number>> = {}): Promise<void> {
      // Replaying a log would warm up the new processes.
      await takeSnapshot();
      await cluster.kill(...ids);
      for (const id of ids) {
        const file = join(cluster.folder, `${id}.json`);
        const settings = JSON.parse(readFileSync(file, 'utf8'));
        Object.assign(settings.limits, limits);
        writeFileSync(file, JSON.stringify(settings));
        cluster.startServer(id, [], program);
      }
      for (const endpoint of endpoints)
        await until(`${endpoint} to be ready`, () => isReady(endpoint));
    },
  };
}

const isReady = (endpoint: string): Promise<boolean> =>
  fetch(`${endpoint}/readyz`).then(
    ({ ok }) => ok,
    () => false,
  );

async function createAccess(cluster: TestCluster, grants: readonly string[]) {
  const gateway = new SecuredGateway(cluster);
  await gateway.waitUntilReady();
  const { name: user, token } = await gateway.addUserWithGrants(...grants);
  const { ca, caFile } = cluster.security;
  return { user, token, ca, caFile };
}

/** Imports a module of `src/sdk` from the built checkout in `folder`. */
export const loadSdk = <Module>(folder: string, path: string): Promise<Module> =>
  import(pathToFileURL(resolve(folder, 'dist/src/sdk', path)).href);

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
