import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { checkPeriod, getDefaultTail, logTimeSchema } from '../../api/services/log-period.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { Period } from '../../orchestrator/logs/log-reader.ts';
import type { ClientOptions } from '../support/access.ts';
import { printResult } from '../support/print.ts';
import { fetchLogs } from './fetch-logs.ts';
import { withServices } from './with-services.ts';

type LogOptions = ClientOptions & {
  readonly instance?: string;
  readonly follow?: boolean;
  readonly tail?: number;
  readonly timestamps?: boolean;
  readonly since?: string;
  readonly until?: string;
};

/** `gossip-raft service logs DEPLOYMENT`: prints the instance logs from all servers. */
export const showLogs = (
  deployment: string,
  service: string | undefined,
  options: LogOptions,
): Promise<void> =>
  withServices(options, async api => {
    const { instance, timestamps, follow: follows = false } = options;
    const period = parsePeriod(options);
    const { tail = getDefaultTail(period.sinceMs) } = options;
    const request = { deployment, service, instance, tail, timestamps, follows, ...period };
    const { text, isFound, unreachable } = await fetchLogs(api, request);
    if (unreachable !== '') {
      process.stderr.write(`logs may be incomplete: no response from ${unreachable}\n`);
    }
    if (!isFound) {
      const filters = Object.entries({ service, instance }).flatMap(([kind, name]) =>
        name === undefined ? [] : `, ${kind} "${name}"`,
      );
      throw new StartupError(`no logs found for deployment "${deployment}"${filters.join('')}`);
    }
    if (options.json === true || process.stdout.isTTY) {
      for await (const line of createInterface({ input: Readable.from(text) }))
        printResult(options, { line }, line);
      return;
    }
    // The reader may close the pipe early, as in `service logs shop | head`.
    await pipeline(text, process.stdout, { end: false }).catch(error => {
      if (error instanceof ClusterError) throw error;
    });
  });

function parsePeriod(options: LogOptions): Period {
  const [since, until] = (['since', 'until'] as const).map(name => {
    const { data, error } = logTimeSchema.optional().safeParse(options[name]);
    if (error === undefined) return data;
    throw new StartupError(
      `--${name} ${JSON.stringify(options[name])} is invalid: ${error.issues[0]?.message}`,
    );
  });
  const problem = checkPeriod({ since, until, follow: options.follow });
  if (problem !== undefined) throw new StartupError(`--until ${problem}`);
  return { sinceMs: since, untilMs: until };
}
