import { InvalidArgumentError } from '../../common/errors/invalid-argument.ts';

/**
 * Throws if BullMQ's `connection` option selects a Redis database other than 0. A cluster has no
 * databases, so programs that rely on them would run each other's jobs.
 */
export function rejectDatabase(connection: unknown): void {
  // A client keeps its settings in `options`, and ioredis the argument of `select` in `condition`.
  const { options, condition } = Object(connection);
  const database = [connection, options]
    .flatMap(settings => [settings, Object(settings).redisOptions])
    .flatMap(listDatabases)
    .concat(Object(condition).select)
    .find(value => Number(value ?? 0) !== 0);
  if (database === undefined) return;
  // The URL is not quoted, because it may have a password.
  throw new InvalidArgumentError(
    `"connection" selects the Redis database ${Number(database)}, but a cluster has no databases, so queues of the same name would share their jobs. Pass connection: {}, and keep the queues apart with the option "prefix"`,
  );
}

/** ioredis calls the option `db`, and node-redis `database`. */
function listDatabases(settings: unknown): unknown[] {
  const isUrl = typeof settings === 'string' || settings instanceof URL;
  const { db, database, url = '' } = isUrl ? { url: settings } : Object(settings);
  // ioredis also accepts a URL without its scheme. The path of a Unix socket is not a number.
  const [, inPath] = /^(?:\w+:\/\/)?[^/]*\/(\d+)\/?(?:[?#]|$)/.exec(url) ?? [];
  const [, inQuery] = /[?&]db=(\d+)/.exec(url) ?? [];
  return [db, database, inPath, inQuery];
}
