import { spawn } from 'node:child_process';
import type { EventEmitter } from 'node:events';
import {
  type BackendClasses,
  type BackendFactory,
  createPostgresBackend,
  createRedisBackend,
  type IQueueBackend,
  type PgPool,
  runMigrations,
  withBackend,
} from 'bullmq';
import { createBackendFactory } from '../../src/sdk/bullmq/index.ts';
import { freePorts } from '../fixtures/free-ports.ts';
import { installLibrary } from '../fixtures/install-library.ts';
import type { TeardownScope } from '../fixtures/teardown-scope.ts';
import { until } from '../fixtures/until.ts';
import { createTempDirectory, killOnTeardown, readCpuTimeUs } from './queue-targets.ts';
import { findProgram, startPostmaster, startServers } from './stores.ts';

/** BullMQ's classes on one connection to a store. */
export type BullClient = BackendClasses<IQueueBackend, unknown> & { readonly connection: unknown };

/** A store for BullMQ. Producers and workers have separate connections, as in separate processes. */
export type BullSystem = {
  readonly name: string;
  readonly producer: BullClient;
  readonly consumer: BullClient;
  /** Total CPU time of the store's processes, in microseconds. */
  cpuUs(): number;
  /** Does maintenance that the store would do in the background of a longer run. */
  maintain?(): Promise<unknown>;
};

function createSystem(name: string, open: () => BullClient, cpuUs: () => number): BullSystem {
  return { name, producer: open(), consumer: open(), cpuUs };
}

const bind = <Backend extends IQueueBackend, Connection>(
  factory: BackendFactory<Backend, Connection>,
  connection: unknown,
): BullClient => ({ ...withBackend(factory as BackendFactory<Backend, unknown>), connection });

/** Starts three servers. Returns one system that uses the leader's gateway, and one with gRPC. */
export async function startGossipRaft(scope: TeardownScope): Promise<[BullSystem, BullSystem]> {
  const { url, openGrpc, cpuUs } = await startServers(scope);
  return [
    createSystem('HTTP', () => bind(createBackendFactory(url), {}), cpuUs),
    createSystem('gRPC', () => bind(createBackendFactory(openGrpc()), {}), cpuUs),
  ];
}

type RedisLibrary = { readonly Redis: new (options: object) => { disconnect(): void } };

/** Starts one Redis that syncs every write before it replies. */
/** Starts a server that syncs every write. */
export async function startRedisServer(scope: TeardownScope, extraFlags: readonly string[] = []) {
  const program = findProgram('redis-server', 'redis-server');
  const [port = 0] = await freePorts(1);
  const flags = ['--bind', '127.0.0.1', '--port', String(port), '--save', ''];
  const durabilityFlags = ['--appendonly', 'yes', '--appendfsync', 'always'];
  const server = spawn(program, [...flags, ...durabilityFlags, ...extraFlags], {
    cwd: createTempDirectory(scope),
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  killOnTeardown(scope, server);
  let output = '';
  server.stdout.on('data', text => {
    output += text;
  });
  await until('Redis to start', () => output.includes('Ready to accept connections'));
  return { server, port };
}

export async function startRedis(scope: TeardownScope): Promise<BullSystem> {
  const { Redis } = installLibrary<RedisLibrary>('ioredis', 5);
  const { server, port } = await startRedisServer(scope);
  const open = (): BullClient => {
    const client = new Redis({ host: '127.0.0.1', port, maxRetriesPerRequest: null });
    scope.teardown(() => client.disconnect());
    return bind(createRedisBackend, client);
  };
  return createSystem('Redis', open, () => readCpuTimeUs([server]));
}

type PostgresLibrary = { readonly Pool: new (options: object) => PgPool & EventEmitter };

/** Starts one PostgreSQL with its default settings, which sync every commit. */
export async function startPostgres(scope: TeardownScope): Promise<BullSystem> {
  const { Pool } = installLibrary<PostgresLibrary>('pg', 8);
  const [port = 0] = await freePorts(1);
  const cpuUs = startPostmaster(scope, port);
  const openPool = (): PgPool => {
    // BullMQ's default: ten connections for queries, and one that listens.
    const limits = { max: 11, idleTimeoutMillis: 0, options: '-c search_path=bullmq' };
    const pool = new Pool({ host: '127.0.0.1', port, user: 'postgres', ...limits });
    scope.teardown(() => pool.end());
    // Each queue and worker adds a listener, and never removes it.
    return pool.setMaxListeners(0);
  };
  const admin = openPool();
  const client = await until('PostgreSQL to start', () => admin.connect().catch(() => undefined));
  await runMigrations(client).finally(() => client.release());
  const open = (): BullClient => bind(createPostgresBackend, openPool());
  return {
    ...createSystem('PostgreSQL', open, cpuUs),
    // Autovacuum runs only once a minute, so a turn would meet dead rows and outdated statistics.
    maintain: () => admin.query('VACUUM ANALYZE'),
  };
}
