import { parseArgs } from 'node:util';
import { previousRelease } from '../compatibility/release-table.ts';
import { buildRelease } from '../fixtures/release-build.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { SecuredGateway } from '../gateway/auth/secured-gateway.ts';
import { type HttpRequest, measureSteadyLoad } from './http-load.ts';
import { formatMedian } from './measure.ts';
import { deadlineHeaders, value } from './target.ts';

/*
 * `npm run bench -- security [--seconds N --servers N]` compares the HTTP throughput of a secured
 * cluster, an unsecured one and the previous release. They take turns, so that changes in machine
 * speed affect all three. Each ratio is the median of the ratios within a round.
 */

const clients = 64;
const firstCount = 5000;
const warmUpRounds = 6;
const rounds = 24;
const workloads = ['PUT', 'GET'] as const;
const variants = ['secured', 'unsecured', 'released'] as const;
const goals = [
  ['secured', 'unsecured', 0.8],
  ['unsecured', 'released', 1],
] as const;

type Variant = (typeof variants)[number];
type Series = {
  readonly variant: Variant;
  readonly request: HttpRequest;
  /** Requests per second in each round, including the warm-up. */
  readonly rates: number[];
};

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    seconds: { type: 'string', default: '360' },
    servers: { type: 'string', default: '3' },
  },
});
const [seconds, servers] = [Number(values.seconds), Number(values.servers)];
if (!(seconds > 0 && Number.isInteger(servers) && servers > 0)) {
  throw new Error('--seconds must be a positive number and --servers a positive integer');
}

async function start(scope: TeardownScope, variant: Variant): Promise<Series[]> {
  const isSecured = variant === 'secured';
  const program = variant === 'released' ? buildRelease(previousRelease).main : undefined;
  const cluster = await TestCluster.create(scope, {
    count: servers,
    timing: 'default',
    ...(isSecured && { security: 'require' }),
  });
  for (const id of cluster.ids) cluster.startServer(id, [], program);
  cluster.startGateway(program);
  await cluster.leader();
  const headers = { ...deadlineHeaders, ...(isSecured && (await createAuthorization(cluster))) };
  const url = `${cluster.url}/v1/kv/bench/key`;
  return workloads.map(method => ({
    variant,
    request: { method, url, headers, ...(method === 'PUT' && { body: Buffer.from(value) }) },
    rates: [],
  }));
}

/** Uses prefix grants, because an admin would skip the range checks. */
async function createAuthorization(cluster: TestCluster): Promise<Record<string, string>> {
  const gateway = new SecuredGateway(cluster);
  await gateway.waitUntilReady();
  const { token } = await gateway.addUserWithGrants('keys:read:bench/', 'keys:write:bench/');
  return { authorization: `Bearer ${token}` };
}

/** Divides the time that is left of `seconds` among the rounds, and rotates their order. */
async function measure(clusters: readonly Series[][]): Promise<void> {
  for (let left = warmUpRounds + rounds; left > 0; left -= 1) {
    // A slow machine gets fewer rounds, but at least one after the warm-up.
    if (left < rounds && process.uptime() > seconds) return;
    const first = left % clusters.length;
    const rotated = [...clusters.slice(first), ...clusters.slice(0, first)].flat();
    // The turns that a ratio compares are adjacent, because machine speed drifts within seconds.
    const order = workloads.flatMap(name =>
      rotated.filter(({ request }) => request.method === name),
    );
    const turnSeconds = (seconds - process.uptime()) / left / order.length;
    for (const { request, rates } of order) {
      const count = Math.max(firstCount, Math.round((rates.at(-1) ?? 0) * turnSeconds));
      rates.push((await measureSteadyLoad(request, { clients, count })).perSecond);
    }
  }
}

function report(method: string, series: readonly Series[]): string {
  const getRates = (name: Variant): number[] =>
    series
      .find(({ variant, request }) => variant === name && request.method === method)
      ?.rates.slice(warmUpRounds) ?? [];
  return [
    `${method} /v1/kv/{key}: ${clients} clients, ${servers} servers, median and range of ${getRates('secured').length} rounds`,
    ...variants.map(name => `  ${name.padEnd(20)} ${formatMedian(getRates(name), 0)} requests/s`),
    ...goals.map(([name, base, goal]) => {
      const ratios = getRates(name).map((rate, round) => rate / (getRates(base)[round] ?? 0));
      return `  ${`${name} / ${base}`.padEnd(20)} ${formatMedian(ratios, 2)}, target ${goal} or more`;
    }),
  ].join('\n');
}

const scope = new TeardownScope();
try {
  const clusters: Series[][] = [];
  for (const variant of variants) clusters.push(await start(scope, variant));
  await measure(clusters);
  for (const method of workloads) process.stdout.write(`${report(method, clusters.flat())}\n`);
} finally {
  await scope.end();
}
