import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

/** A request that is sent repeatedly over keep-alive connections. */
export type HttpRequest = {
  readonly method: 'GET' | 'POST' | 'PUT';
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** Use cleartext HTTP/2 instead of HTTP/1.1. */
  readonly isHttp2?: boolean;
  /** Paths that each client cycles through, instead of the path in `url`. */
  readonly paths?: readonly string[];
  /** This request's fraction of the clients and requests in a mixed load. Shares add up to 1. */
  readonly share?: number;
};

export type HttpLoad = {
  readonly clients: number;
  readonly count: number;
  /** Total request rate (open loop). If unset, each client sends as soon as it has a response. */
  readonly perSecond?: number;
};

export type LoadResult = {
  readonly seconds: number;
  /**
   * Request latencies in ascending order. At a fixed rate, they start at the scheduled send time.
   */
  readonly microseconds: Float64Array;
};

/** The send time and latency of one request, in microseconds. */
export type RequestSample = { readonly beganAt: number; readonly took: number };

const run = promisify(execFile);

/**
 * Sends the load with `h2load`, because a Node.js generator would use more CPU than the system
 * under test. Throws if any request fails.
 */
export async function sendAll(
  requests: readonly HttpRequest[],
  load: HttpLoad,
): Promise<LoadResult> {
  const sent = await Promise.all(requests.map(request => send(request, load)));
  const samples = sent.flat();
  let [beganAt, endedAt] = [Number.POSITIVE_INFINITY, 0];
  for (const sample of samples) {
    beganAt = Math.min(beganAt, sample.beganAt);
    endedAt = Math.max(endedAt, sample.beganAt + sample.took);
  }
  const latenciesUs =
    load.perSecond === undefined
      ? samples.map(sample => sample.took)
      : correctCoordinatedOmission(samples, load);
  return {
    seconds: (endedAt - beganAt) / 1e6,
    microseconds: Float64Array.from(latenciesUs).sort(),
  };
}

/**
 * Returns the rate and the 99th percentile of the latency. It ignores the first fifth of the
 * responses, during which the clients connect and shake hands, and the last tenth, during which some
 * have already finished.
 */
export async function measureSteadyLoad(
  request: HttpRequest,
  load: HttpLoad,
): Promise<{ readonly perSecond: number; readonly p99Ms: number }> {
  const answered = await send(request, load);
  const ends = answered
    .map(({ beganAt, took }) => ({ atUs: beganAt + took, took }))
    .sort((a, b) => a.atUs - b.atUs);
  const steady = ends.slice(Math.floor(0.2 * ends.length), Math.ceil(0.9 * ends.length));
  const latenciesUs = Float64Array.from(steady, ({ took }) => took).sort();
  return {
    perSecond: (1e6 * (steady.length - 1)) / ((steady.at(-1)?.atUs ?? 0) - (steady[0]?.atUs ?? 0)),
    p99Ms: (latenciesUs[Math.floor(0.99 * steady.length)] ?? Number.NaN) / 1000,
  };
}

/**
 * Corrects for coordinated omission by measuring each latency from the scheduled send time. A
 * client that is waiting for a response sends its next request late, which would hide the delay.
 *
 * Each client is scheduled at even intervals from its first request. The h2load log does not
 * identify clients, so the n-th request sent is matched with the n-th scheduled time. This
 * preserves the total wait.
 */
export function correctCoordinatedOmission(
  samples: readonly RequestSample[],
  { clients, perSecond = 1 }: Pick<HttpLoad, 'clients' | 'perSecond'>,
): number[] {
  const sent = samples.toSorted((a, b) => a.beganAt - b.beganAt);
  const interval = (1e6 * clients) / perSecond;
  const slots = Array.from({ length: Math.ceil(samples.length / clients) }, (_, slot) => slot);
  const due = sent
    .slice(0, clients)
    .flatMap(first => slots.map(slot => first.beganAt + slot * interval))
    .sort((a, b) => a - b);
  return sent.map(({ beganAt, took }, index) =>
    Math.max(took, beganAt + took - (due[index] ?? beganAt)),
  );
}

async function send(
  request: HttpRequest,
  { clients, count, perSecond }: HttpLoad,
): Promise<readonly RequestSample[]> {
  const { share = 1, method, url, body, headers, paths } = request;
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-load-'));
  const [bodyFile, pathFile, logFile] = ['body', 'paths', 'log'].map(name => join(folder, name));
  const requestCount = Math.max(1, Math.round(share * count));
  const flags = [
    ...[
      '-t1',
      `-c${Math.min(requestCount, Math.max(1, Math.round(share * clients)))}`,
      `-n${requestCount}`,
    ],
    ...(request.isHttp2 === true ? [] : ['--h1']),
    ...(perSecond === undefined ? [] : pacingFlags(perSecond, clients)),
    ...(body === undefined ? [] : ['-d', bodyFile ?? '']),
    ...Object.entries(headers).flatMap(([name, value]) => ['-H', `${name}: ${value}`]),
    ...['-H', `:method: ${method}`],
    ...(paths === undefined ? [url] : ['-i', pathFile ?? '']),
  ];
  try {
    if (body !== undefined) writeFileSync(bodyFile ?? '', body);
    const urls = paths?.map(path => new URL(path, url).href) ?? [];
    writeFileSync(pathFile ?? '', urls.join('\n'));
    const { stdout } = await run('h2load', [...flags, `--log-file=${logFile}`]);
    const succeeded = Number(/ (\d+) succeeded/.exec(stdout)?.[1]);
    if (succeeded !== requestCount) throw new Error(`${method} ${url}: ${stdout.slice(0, 2000)}`);
    return parseRequestLog(readFileSync(logFile ?? '', 'utf8'));
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const stepsMaxMs = 8;

/**
 * Returns h2load flags that stagger the connections, so that requests are spread evenly over time.
 */
function pacingFlags(perSecond: number, clients: number): string[] {
  const steps = Array.from({ length: stepsMaxMs }, (_, index) => index + 1)
    .map(ms => ({ ms, count: Math.ceil((perSecond * ms) / 1000) }))
    .sort((a, b) => a.count / a.ms - b.count / b.ms);
  const { ms = 1, count = 1 } = steps[0] ?? {};
  return [`--rps=${perSecond / clients}`, `-r${count}`, `--rate-period=${ms}ms`];
}

/** Parses the h2load log, which has one line per request: start time, status and latency. */
const parseRequestLog = (log: string): RequestSample[] =>
  log
    .trimEnd()
    .split('\n')
    .map(row => {
      const [beganAt = 0, , took = 0] = row.split('\t').map(Number);
      return { beganAt, took };
    });
