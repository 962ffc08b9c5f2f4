import { parseArgs } from 'node:util';
import { EtcdApiCluster } from '../fixtures/etcd-api-cluster.ts';
import { EtcdServers } from '../fixtures/etcd-servers.ts';
import { startKubeApiServer } from '../fixtures/kube-apiserver.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { buildGrpcCall, encodeField, encodePut } from './etcd-target.ts';
import { type HttpRequest, measureSteadyRate } from './http-load.ts';
import { formatMedian } from './measure.ts';
import { value } from './target.ts';

/*
 * `npm run bench:etcd [-- --rounds N]` sends the same requests from the same client to the leaders
 * of three etcd members and of three of our servers, and through a kube-apiserver on each. The
 * systems take turns, and each ratio is the median of the ratios within a round.
 */

const clients = 64;
const warmUpRounds = 2;
const workloads = [
  { name: 'Put', count: 10_000, goal: 1 },
  { name: 'Range', count: 15_000, goal: 1.5 },
  { name: 'Kubernetes create', count: 1500, goal: 1 },
] as const;
type Requests = Record<(typeof workloads)[number]['name'], HttpRequest>;

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '9' } } });
const rounds = Number(values.rounds);
if (!(Number.isInteger(rounds) && rounds > 0))
  throw new Error('--rounds must be a positive integer');

async function prepare(
  scope: TeardownScope,
  leader: string,
  endpoints: readonly string[],
): Promise<Requests> {
  const flags = ['--enable-priority-and-fairness=false'];
  const kube = await startKubeApiServer(scope, endpoints, flags);
  const configMap = { metadata: { generateName: 'bench-' }, data: { value } };
  return {
    Put: buildGrpcCall(`http://${leader}`, 'Put', encodePut('bench', value)),
    Range: buildGrpcCall(`http://${leader}`, 'Range', encodeField(1, Buffer.from('bench'))),
    'Kubernetes create': {
      ...{ method: 'POST', url: `${kube.url}/api/v1/namespaces/default/configmaps` },
      ...{ headers: kube.headers, body: Buffer.from(JSON.stringify(configMap)) },
    },
  };
}

async function startBoth(scope: TeardownScope): Promise<Requests[]> {
  const etcd = await EtcdServers.start();
  scope.teardown(() => etcd.stop());
  const ours = await EtcdApiCluster.start(scope);
  const address = (index: number): string => new URL(etcd.clientUrl(index)).host;
  return [
    await prepare(scope, await ours.leaderEndpoint(), ours.endpoints),
    await prepare(scope, address(await etcd.leader()), etcd.indexes.map(address)),
  ];
}

const scope = new TeardownScope();
try {
  const systems = await startBoth(scope);
  for (const { name, count, goal } of workloads) {
    const rates: number[][] = [[], []];
    for (let round = -warmUpRounds; round < rounds; round += 1) {
      for (const system of round % 2 === 0 ? [0, 1] : [1, 0]) {
        const rate = await measureSteadyRate(systems[system]?.[name] as HttpRequest, {
          clients,
          count,
        });
        if (round >= 0) rates[system]?.push(rate);
      }
    }
    const [ours = [], etcd = []] = rates;
    const ratios = ours.map((rate, round) => rate / (etcd[round] ?? 0));
    process.stdout.write(
      `${name}: ${clients} clients, median and range of ${rounds} rounds\n` +
        `  Gossip-Raft  ${formatMedian(ours, 0)} requests/s\n  etcd         ${formatMedian(etcd, 0)} requests/s\n` +
        `  ratio        ${formatMedian(ratios, 2)}, target ${goal} or more\n`,
    );
  }
} finally {
  await scope.end();
}
