import { isIP } from 'node:net';
import { StartupError } from '../../common/errors/startup-error.ts';
import { BullmqImport } from '../../sdk/bullmq/import/import-bullmq.ts';
import { RedisConnection, type RedisOptions } from '../../sdk/bullmq/import/redis-connection.ts';
import { RedisSource } from '../../sdk/bullmq/import/source.ts';
import type { ClientOptions } from '../support/access.ts';
import { printNotice, printResult } from '../support/print.ts';
import { withClient } from '../support/with-client.ts';
import { incompleteCopy, nothingChanged, runImport } from './run-import.ts';
import { readTlsFiles } from './tls-files.ts';

type Options = ClientOptions & {
  readonly prefix?: string;
  readonly queue?: readonly string[];
  readonly replace?: boolean;
  readonly truncate?: boolean;
  readonly skipFinished?: boolean;
  readonly allowWorkers?: boolean;
  readonly redisCa?: string;
  readonly redisCert?: string;
  readonly redisKey?: string;
};

const defaultPort = 6379;

/** `gossip-raft import bullmq URL` */
export async function importBullmq(url: string, options: Options): Promise<void> {
  const redisOptions = readRedisOptions(url, options);
  const warnings: string[] = [];
  const result = await withClient(options, async client => {
    const redis = new RedisConnection(redisOptions);
    try {
      const selection = {
        prefix: options.prefix,
        queues: options.queue ?? [],
        skipsFinished: options.skipFinished === true,
      };
      const source = await RedisSource.open(redis, selection);
      return await runImport('jobs', onProgress => {
        const job = new BullmqImport(source, client, {
          replaces: options.replace === true,
          truncates: options.truncate === true,
          allowsWorkers: options.allowWorkers === true,
          onProgress,
          onWarning: warning => warnings.push(warning),
        });
        const getAdvice = (): string => (job.hasWritten ? incompleteCopy : nothingChanged);
        return { run: () => job.run(), getAdvice };
      });
    } finally {
      redis.close();
      // The progress bar would overwrite them.
      for (const warning of warnings) printNotice(`warning: ${warning}`);
    }
  });
  const {
    queues,
    jobs,
    activeJobs,
    schedulers,
    deletedJobs,
    skippedJobs,
    omittedQueues,
    isVerified,
  } = result;
  if (deletedJobs > 0) printNotice(`--replace deleted ${deletedJobs} jobs of the cluster`);
  if (activeJobs > 0) printNotice(`${activeJobs} jobs were active in Redis, and will run again`);
  if (skippedJobs > 0) printNotice(`--skip-finished left out ${skippedJobs} jobs`);
  const contents = `${jobs} jobs and ${schedulers} job schedulers in ${queues} queues`;
  printResult(
    options,
    {
      queues,
      jobs,
      active_jobs: activeJobs,
      schedulers,
      verified: isVerified,
      ...(skippedJobs > 0 && { skipped_jobs: skippedJobs }),
      ...(omittedQueues.length > 0 && { omitted_queues: omittedQueues }),
    },
    isVerified ? `copied and verified ${contents}` : `copied ${contents}, with differences`,
  );
}

function readRedisOptions(text: string, options: Options): RedisOptions {
  const { isSecure, ...address } = parseRedisUrl(text);
  const { redisCa: ca, redisCert: cert, redisKey: key } = options;
  const files = readTlsFiles('redis', { ca, cert, key });
  if (files !== undefined && !isSecure)
    throw new StartupError('the URL begins with redis://, but TLS files are given; use rediss://');
  // Hosted services choose the certificate, or even the database, by this name.
  const serverName = isIP(address.host) === 0 && { servername: address.host };
  return {
    ...address,
    password: address.password ?? (process.env['REDISCLI_AUTH'] || undefined),
    tls: isSecure ? { ...files, ...serverName } : undefined,
  };
}

function parseRedisUrl(text: string): Omit<RedisOptions, 'tls'> & { readonly isSecure: boolean } {
  // The URL is not quoted, because it may contain a password.
  const invalid = new StartupError(
    'the Redis URL is invalid; expected redis://[USER:PASSWORD@]HOST[:PORT][/DATABASE], or ' +
      'rediss:// for TLS. Percent-encode the password, or put it in REDISCLI_AUTH',
  );
  if (!URL.canParse(text)) throw invalid;
  const { protocol, hostname, port, pathname, username, password, search, hash } = new URL(text);
  const isValid =
    /^rediss?:$/.test(protocol) && hostname !== '' && /^(?:\/\d{0,9})?$/.test(pathname);
  if (!isValid || search !== '' || hash !== '') throw invalid;
  try {
    return {
      isSecure: protocol === 'rediss:',
      host: hostname.replace(/^\[(.*)\]$/, '$1'),
      port: port === '' ? defaultPort : Number(port),
      database: Number(pathname.slice(1)),
      username: decodeURIComponent(username) || undefined,
      password: decodeURIComponent(password) || undefined,
    };
  } catch {
    throw invalid;
  }
}
