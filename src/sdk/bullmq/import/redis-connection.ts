import { createRequire } from 'node:module';
import type { ConnectionOptions } from 'node:tls';
import type { Queue } from 'bullmq';
import { StartupError } from '../../../common/errors/startup-error.ts';

export type RedisOptions = {
  readonly host: string;
  readonly port: number;
  readonly database: number;
  readonly username: string | undefined;
  readonly password: string | undefined;
  readonly tls: ConnectionOptions | undefined;
};

/** The part of `ioredis` that is used here. */
type RedisClient = {
  connect(): Promise<void>;
  disconnect(): void;
  on(event: 'error', listener: (error: Error) => void): void;
  call(command: string, ...args: readonly (string | number)[]): Promise<unknown>;
};
type Packages = {
  readonly Redis: new (options: object) => RedisClient;
  readonly bullmq: typeof import('bullmq');
};

/** The reply of each command that the import sends. None of them writes. */
type Replies = {
  EXISTS: number;
  GET: string | null;
  HEXISTS: number;
  HGET: string | null;
  HGETALL: string[] | Record<string, string>;
  HSCAN: [cursor: string, items: string[]];
  INFO: string;
  LLEN: number;
  LRANGE: string[];
  PTTL: number;
  SCAN: [cursor: string, items: string[]];
  SELECT: string;
  SISMEMBER: number;
  SSCAN: [cursor: string, items: string[]];
  TYPE: string;
  ZCARD: number;
  ZRANGE: string[];
  ZSCAN: [cursor: string, items: string[]];
  ZSCORE: string | null;
};

const timeoutMs = 60_000;
const keysPerScan = 1000;

/** A connection that only reads. Its errors are StartupErrors, and never contain the password. */
export class RedisConnection {
  readonly #options: RedisOptions;
  readonly #packages = loadPackages();
  readonly #client: RedisClient;
  /** The client reports why it closed in an event, and rejects its calls without the reason. */
  #closeReason: Error | undefined;

  constructor(options: RedisOptions) {
    const { host, port, username, password, tls } = options;
    this.#options = options;
    this.#client = new this.#packages.Redis({
      host,
      port,
      username,
      password,
      tls,
      protocol: 2,
      lazyConnect: true,
      enableReadyCheck: false,
      commandTimeout: timeoutMs,
      // A new connection could reach another server, on which the cursors mean nothing.
      retryStrategy: () => null,
    });
    this.#client.on('error', error => {
      this.#closeReason ??= error;
    });
  }

  get database(): number {
    return this.#options.database;
  }

  async open(): Promise<void> {
    await this.guard(this.#client.connect());
    // With its `db` option, the client would stay in database 0 if this command failed.
    if (this.database !== 0) await this.read('SELECT', this.database);
    if (/^cluster_enabled:1/m.test(await this.read('INFO', 'cluster')))
      throw new StartupError('Redis Cluster is not supported; copy its keys to one Redis first');
  }

  close(): void {
    this.#client.disconnect();
  }

  /** Returns BullMQ's view of a queue. Several of its getters write, such as `getJobs`. */
  createQueue(prefix: string, name: string): Queue {
    const { Queue, createRedisBackend } = this.#packages.bullmq;
    const options = { connection: this.#client as never, prefix, skipMetasUpdate: true };
    // The calls report the errors.
    return new Queue(name, options, createRedisBackend).on('error', () => undefined);
  }

  /** Expands the abbreviations with which BullMQ stores a job's options. */
  parseOptions(json: string | undefined): object {
    return this.#packages.bullmq.Job.optsFromJSON(json);
  }

  read<Command extends keyof Replies>(
    command: Command,
    ...args: readonly (string | number)[]
  ): Promise<Replies[Command]> {
    return this.guard(this.#client.call(command, ...args) as Promise<Replies[Command]>);
  }

  async readHash(key: string): Promise<Readonly<Record<string, string>>> {
    const reply = await this.read('HGETALL', key);
    return Array.isArray(reply) ? Object.fromEntries(toPairs(reply)) : reply;
  }

  /** Yields pages of the keys that match. A key can occur twice. */
  scanKeys(pattern: string): AsyncIterable<readonly string[]> {
    return scan(cursor => this.read('SCAN', cursor, 'MATCH', pattern, 'COUNT', keysPerScan));
  }

  /** Yields pages of a collection's items. An item can occur twice. */
  scanItems(
    command: 'HSCAN' | 'SSCAN' | 'ZSCAN',
    key: string,
    count: number,
  ): AsyncIterable<readonly string[]> {
    return scan(cursor => this.read(command, key, cursor, 'COUNT', count));
  }

  /** Translates the error of a call to Redis. */
  async guard<Reply>(call: Promise<Reply>, subject = 'from'): Promise<Reply> {
    try {
      return await call;
    } catch (error) {
      const { host, port, password } = this.#options;
      const { message } = this.#closeReason ?? (error as Error);
      // Redis quotes the arguments of a command that it does not know.
      const reason = (password ? message.replaceAll(password, '***') : message).replace(/\.$/, '');
      const advice = /^(?:NOAUTH|WRONGPASS)/.test(message)
        ? '; put the password in REDISCLI_AUTH or in the URL'
        : '';
      throw new StartupError(
        `cannot read ${subject} Redis at ${host}:${port} (${reason})${advice}`,
      );
    }
  }
}

export const toPairs = (items: readonly string[]): [string, string][] =>
  Array.from({ length: items.length / 2 }, (_, index) => [
    items[2 * index] ?? '',
    items[2 * index + 1] ?? '',
  ]);

async function* scan(
  readPage: (cursor: string) => Promise<[string, string[]]>,
): AsyncIterable<readonly string[]> {
  let cursor = '0';
  do {
    const [next, items] = await readPage(cursor);
    if (items.length > 0) yield items;
    cursor = next;
  } while (cursor !== '0');
}

/** Both packages are optional peer dependencies. */
function loadPackages(): Packages {
  const load = createRequire(import.meta.url);
  const missing = (name: string): StartupError =>
    new StartupError(
      `import bullmq needs the package ${name}; install it where gossip-raft is installed: ` +
        'npm install bullmq@6 ioredis',
    );
  const [Redis, bullmq] = ['ioredis', 'bullmq'].map(name => {
    try {
      return load(name);
    } catch (error) {
      throw (error as NodeJS.ErrnoException).code === 'MODULE_NOT_FOUND' ? missing(name) : error;
    }
  });
  if (bullmq.createRedisBackend === undefined) throw missing('bullmq in version 6');
  return { Redis, bullmq };
}
