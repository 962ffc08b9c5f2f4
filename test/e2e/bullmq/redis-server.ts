import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { freePorts } from '../../fixtures/free-ports.ts';
import { installLibrary } from '../../fixtures/install-library.ts';
import type { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';
import { createScratchFolder } from '../../security/scratch.ts';

export type RedisClient = {
  call(command: string, ...args: readonly (string | number)[]): Promise<unknown>;
  disconnect(): void;
};
type RedisLibrary = { readonly Redis: new (options: object) => RedisClient };

export type RedisServer = {
  readonly port: number;
  readonly url: string;
  /** A connection with all permissions. */
  readonly client: RedisClient;
  /** Returns a text that changes with every write, also with one that leaves the same value. */
  fingerprint(): Promise<string>;
};

/** Starts a Redis on a free port, without persistence. */
export async function startRedis(
  scope: Pick<TeardownScope, 'teardown'>,
  extraFlags: readonly string[] = [],
): Promise<RedisServer> {
  const { Redis } = installLibrary<RedisLibrary>('ioredis', 5);
  const [port = 0] = await freePorts(1);
  const flags = ['--bind', '127.0.0.1', '--port', String(port), '--save', ''];
  const server = spawn('redis-server', [...flags, '--enable-debug-command', 'yes', ...extraFlags], {
    cwd: createScratchFolder(scope),
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exited = once(server, 'exit');
  let client: RedisClient | undefined;
  scope.teardown(async () => {
    client?.disconnect();
    server.kill('SIGKILL');
    await exited;
  });
  let output = '';
  server.stdout.on('data', text => {
    output += text;
  });
  await until('Redis to start', () => output.includes('Ready to accept connections'));
  const connected = new Redis({ host: '127.0.0.1', port, maxRetriesPerRequest: null });
  client = connected;
  const fingerprint = async (): Promise<string> => {
    const info = String(await connected.call('INFO', 'persistence', 'memory'));
    const counters = info.match(/^(?:rdb_changes_since_last_save|number_of_cached_scripts):\d+/gm);
    return `${counters?.join(' ')} ${await connected.call('DEBUG', 'DIGEST')}`;
  };
  return { port, url: `redis://127.0.0.1:${port}`, client: connected, fingerprint };
}
