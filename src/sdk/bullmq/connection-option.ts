import { InvalidArgumentError } from '../../common/errors/invalid-argument.ts';

type Endpoint = { readonly host?: unknown; readonly port?: unknown };
type Settings = Endpoint & {
  readonly url?: string | null;
  readonly socket?: Endpoint;
  readonly db?: unknown;
  readonly database?: unknown;
};

/**
 * Throws if BullMQ's `connection` option selects a Redis database other than 0. A cluster has no
 * databases, so programs that rely on them would run each other's jobs.
 */
export function rejectDatabase(connection: unknown): void {
  // ioredis keeps the argument of `select` in `condition`.
  const { condition } = Object(connection);
  const database = listSettings(connection)
    .flatMap(listDatabases)
    .concat(Object(condition).select)
    .find(value => Number(value ?? 0) !== 0);
  if (database === undefined) return;
  // The URL is not quoted, because it may have a password.
  throw new InvalidArgumentError(
    `"connection" selects the Redis database ${Number(database)}, but a cluster has no databases, so queues of the same name would share their jobs. Pass connection: {}, and keep the queues apart with the option "prefix"`,
  );
}

/** Beyond this number of queues, the addresses of further ones are not compared. */
const rememberedQueuesMax = 10_000;

/** Refuses a queue name that two Redis servers kept apart, and that one cluster would merge. */
export class RedisAddresses {
  readonly #addressByQueue = new Map<string, string>();

  check(queue: string, connection: unknown): void {
    const address = listSettings(connection).map(findAddress).find(Boolean);
    if (address === undefined) return;
    const earlier = this.#addressByQueue.get(queue) ?? address;
    if (earlier !== address) {
      throw new InvalidArgumentError(
        `the queue ${JSON.stringify(queue)} has a "connection" to ${earlier} and one to ${address}, but both use the same cluster and would share their jobs. Keep them apart with the option "prefix", or pass connection: {} if they are one queue`,
      );
    }
    if (this.#addressByQueue.size < rememberedQueuesMax) this.#addressByQueue.set(queue, address);
  }
}

/** Lists the objects that can hold the settings of a connection. A client keeps them in `options`. */
const listSettings = (connection: unknown): Settings[] =>
  [connection, Object(connection).options]
    .flatMap(settings => [settings, Object(settings).redisOptions])
    .map(settings =>
      typeof settings === 'string' || settings instanceof URL
        ? { url: String(settings) }
        : Object(settings),
    );

/** Returns `host:port`, without credentials. node-redis keeps both in `socket`. */
function findAddress({ url, socket, ...settings }: Settings): string | undefined {
  const href = String(url).includes('://') ? String(url) : `redis://${url}`;
  const parsed = url && URL.canParse(href) ? new URL(href) : undefined;
  const { host, port } = parsed
    ? { host: parsed.hostname, port: parsed.port }
    : (socket ?? settings);
  if (!host && !port) return undefined;
  const name = String(host || 'localhost').toLowerCase();
  return `${/^(127\.0\.0\.1|\[?::1]?)$/.test(name) ? 'localhost' : name}:${port || 6379}`;
}

/** ioredis calls the option `db`, and node-redis `database`. */
function listDatabases({ db, database, url }: Settings): unknown[] {
  // ioredis also accepts a URL without its scheme. The path of a Unix socket is not a number.
  const [, inPath] = /^(?:\w+:\/\/)?[^/]*\/(\d+)\/?(?:[?#]|$)/.exec(url ?? '') ?? [];
  const [, inQuery] = /[?&]db=(\d+)/.exec(url ?? '') ?? [];
  return [db, database, inPath, inQuery];
}
