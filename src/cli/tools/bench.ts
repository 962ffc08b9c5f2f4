import { Agent, request as createHttpRequest } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { createHistogram, performance, type RecordableHistogram } from 'node:perf_hooks';
import { parseGatewayUrl } from '../../common/addresses.ts';
import { StartupError } from '../../common/errors/startup-error.ts';
import { describeTlsError } from '../../security/tls-errors.ts';
import { type AccessOptions, readAccessOptions } from '../support/access.ts';
import { printResult } from '../support/print.ts';

type BenchOptions = AccessOptions & {
  readonly url: string;
  readonly json?: boolean;
  readonly clients: number;
  readonly entries: number;
  readonly seconds: number;
  readonly warmup: number;
  /** If set, the benchmark reads one key at this consistency level instead of writing. */
  readonly read?: 'lease' | 'quorum' | 'bounded' | 'local';
};

const microsecondsPerMs = 1000;
/** Timeout of a benchmark request: twice the gateway's default request deadline. */
const requestTimeoutMs = 10_000;
const detailMaxLength = 500;

/** `gossip-raft bench`: runs a closed-loop load on a gateway and prints throughput and latency. */
export async function bench(options: BenchOptions): Promise<void> {
  const { clients, entries, seconds, warmup, read } = options;
  const url = parseOrigin(options.url);
  const { token, ca } = readAccessOptions(options);
  if ((token ?? ca) !== undefined && !url.startsWith('https:')) {
    throw new StartupError(`a token or CA needs HTTPS, but --url is ${url}; use https://`);
  }
  const agent = new (url.startsWith('https:') ? HttpsAgent : Agent)({
    keepAlive: true,
    maxSockets: clients,
    ...(ca !== undefined && { ca }),
  });
  const target = { url, agent, token };
  const request =
    read === undefined ? buildPutRequest(entries) : await prepareReadRequest(read, target);
  await runLoad({ ...target, request, clients, seconds: warmup });
  const { histogram, elapsedMs } = await runLoad({ ...target, request, clients, seconds });
  agent.destroy();
  const formatAsMs = (microseconds: number): string =>
    (microseconds / microsecondsPerMs).toFixed(2);
  const requestsPerSecond = histogram.count / (elapsedMs / 1000);
  const rate = Math.round(requestsPerSecond);
  const throughput =
    read === undefined
      ? `${entries} entries per put: ${rate} puts/s, ${Math.round(requestsPerSecond * entries)} entries/s`
      : `${read} reads: ${rate} reads/s`;
  const result = {
    clients,
    requests_per_second: rate,
    entries_per_second: read === undefined ? Math.round(requestsPerSecond * entries) : null,
    median_ms: histogram.percentile(50) / microsecondsPerMs,
    p99_ms: histogram.percentile(99) / microsecondsPerMs,
    max_ms: histogram.max / microsecondsPerMs,
  };
  printResult(
    options,
    result,
    `${clients} clients, ${throughput}; ` +
      `latency in ms: median ${formatAsMs(histogram.percentile(50))}, ` +
      `p99 ${formatAsMs(histogram.percentile(99))}, max ${formatAsMs(histogram.max)}`,
  );
}

/** Returns the origin of a gateway URL. Throws a StartupError if the URL is invalid. */
function parseOrigin(text: string): string {
  const url = parseGatewayUrl(text);
  if (url !== undefined) return new URL(url).origin;
  throw new StartupError(
    `expected a URL like "http://127.0.0.1:8000", got ${JSON.stringify(text)}`,
  );
}

type BenchRequest = {
  readonly method: string;
  readonly path: string;
  readonly type: string;
  readonly body: Buffer;
};

function buildPutRequest(entries: number): BenchRequest {
  const objects = Array.from({ length: entries }, (_, index) => ({
    place: index,
    text: 'x'.repeat(80),
  }));
  const body = Buffer.from(JSON.stringify(objects));
  return { method: 'POST', path: '/put_all', type: 'application/json', body };
}

const benchKeyPath = '/v1/kv/bench';
const valueBytes = 256;

/** Writes the benchmark key and returns the request that reads it. */
async function prepareReadRequest(consistency: string, target: BenchTarget): Promise<BenchRequest> {
  const body = Buffer.alloc(valueBytes, 'x');
  const putRequest = { method: 'PUT', path: benchKeyPath, type: 'text/plain', body };
  await send({ ...target, request: putRequest });
  const stalenessParam = consistency === 'bounded' ? '&maxStalenessMs=60000' : '';
  const path = `${benchKeyPath}?consistency=${consistency}${stalenessParam}`;
  return { method: 'GET', path, type: 'text/plain', body: Buffer.alloc(0) };
}

type BenchTarget = {
  readonly url: string;
  readonly agent: Agent;
  readonly token: string | undefined;
};

type BenchLoad = BenchTarget & {
  readonly request: BenchRequest;
  readonly clients: number;
  readonly seconds: number;
};

async function runLoad(
  load: BenchLoad,
): Promise<{ histogram: RecordableHistogram; elapsedMs: number }> {
  const histogram = createHistogram();
  const startedAt = performance.now();
  const endsAtMs = startedAt + 1000 * load.seconds;
  const runClient = async (): Promise<void> => {
    while (performance.now() < endsAtMs) {
      const sentAt = performance.now();
      await send(load);
      const tookMs = performance.now() - sentAt;
      histogram.record(Math.max(1, Math.round(microsecondsPerMs * tookMs)));
    }
  };
  await Promise.all(Array.from({ length: load.clients }, runClient));
  return { histogram, elapsedMs: performance.now() - startedAt };
}

function send({
  url,
  agent,
  token,
  request,
}: BenchTarget & Pick<BenchLoad, 'request'>): Promise<void> {
  const { method, path, type, body } = request;
  return new Promise((resolve, reject) => {
    const headers = {
      'content-type': type,
      'content-length': body.length,
      ...(token !== undefined && { authorization: `Bearer ${token}` }),
    };
    const httpRequest = createHttpRequest(`${url}${path}`, { agent, method, headers }, response => {
      const isSuccess = (response.statusCode ?? 500) < 300;
      // Any web server can respond with 200. A gateway's write also has this header.
      const isForeign = isSuccess && method !== 'GET' && !('x-raft-index' in response.headers);
      let detail = '';
      if (isSuccess) response.resume();
      else
        response.once('data', chunk => {
          detail = `: ${String(chunk).trim().replace(/\s+/g, ' ').slice(0, detailMaxLength)}`;
        });
      response.once('error', ({ message }) =>
        reject(new StartupError(`the response from ${url} is incomplete (${message})`)),
      );
      response.once('end', () => {
        if (isForeign)
          reject(new StartupError(`${url} is not a Gossip-Raft gateway; check the URL`));
        else if (isSuccess) resolve();
        else reject(new StartupError(`${url} responded with HTTP ${response.statusCode}${detail}`));
      });
    });
    httpRequest.once('error', error => {
      const advice = describeTlsError(error) ?? 'start a cluster first';
      reject(new StartupError(`${url} cannot be reached (${error.message}); ${advice}`));
    });
    const timer = setTimeout(
      () => httpRequest.destroy(new Error(`no response within ${requestTimeoutMs} ms`)),
      requestTimeoutMs,
    );
    httpRequest.once('close', () => clearTimeout(timer));
    httpRequest.end(body);
  });
}
