import { fileURLToPath } from 'node:url';
import { previousRelease } from '../compatibility/release-table.ts';
import { buildRelease } from '../fixtures/release-build.ts';
import { TeardownScope } from '../fixtures/teardown-scope.ts';
import { TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';
import { type HttpRequest, sendAll } from './http-load.ts';
import { formatMedian } from './measure.ts';
import { deadlineHeaders } from './target.ts';

/*
 * `npm run bench -- machine` compares calls of a custom state machine with the previous release.
 * The two clusters take turns.
 */

const rounds = 5;
const accountCount = 10_000;
const machinePath = fileURLToPath(new URL('./accounts-machine.js', import.meta.url));
const headers = { 'x-gossip-raft': '1', 'content-type': 'application/json', ...deadlineHeaders };

const deposit = { op: 'call', machine: 'accounts', command: 'deposit' };
const workloads = [
  {
    name: 'Command',
    path: '/v1/machines/accounts/commands/deposit',
    body: 1,
    clients: 64,
    count: 10_000,
  },
  {
    name: 'Command',
    path: '/v1/machines/accounts/commands/deposit',
    body: 1,
    clients: 1,
    count: 500,
  },
  {
    name: 'Command and put in a transaction',
    path: '/v1/txn',
    body: Object.fromEntries([
      [
        'then',
        [
          { ...deposit, input: 1 },
          { op: 'put', key: 'k', value: 'v' },
        ],
      ],
    ]),
    clients: 64,
    count: 10_000,
  },
  {
    name: 'Query',
    path: '/v1/machines/accounts/queries/balance',
    body: 7,
    clients: 64,
    count: 10_000,
  },
];

async function start(scope: TeardownScope, program?: string): Promise<TestCluster> {
  const cluster = await TestCluster.create(scope, { timing: 'default' });
  for (const id of cluster.ids) {
    cluster.extraFlags.set(id, ['--machine', machinePath]);
    cluster.startServer(id, [], program);
  }
  cluster.startGateway(program);
  await cluster.waitForHealth('GREEN');
  await until('the accounts to be opened', async () => {
    const path = '/v1/machines/accounts/commands/open';
    return (await cluster.send('POST', path, String(accountCount))).status === 200;
  });
  return cluster;
}

async function measureRate(cluster: TestCluster, workload: (typeof workloads)[number]) {
  const { path, body, clients, count } = workload;
  const url = `${cluster.url}${path}`;
  const request: HttpRequest = {
    method: 'POST',
    url,
    headers,
    body: Buffer.from(JSON.stringify(body)),
  };
  const { seconds, microseconds } = await sendAll([request], { clients, count });
  return microseconds.length / seconds;
}

const scope = new TeardownScope();
try {
  const [current, released] = [
    await start(scope),
    await start(scope, buildRelease(previousRelease).main),
  ];
  console.log(
    `| Call | Clients | Per second | ${previousRelease} | Ratio |\n|---|--:|--:|--:|--:|`,
  );
  for (const workload of workloads) {
    const rates: [current: number, released: number][] = [];
    for (let round = 0; round <= rounds; round += 1) {
      rates.push([await measureRate(current, workload), await measureRate(released, workload)]);
    }
    const measured = rates.slice(1);
    const figures = [
      formatMedian(
        measured.map(([rate]) => rate),
        0,
      ),
      formatMedian(
        measured.map(([, rate]) => rate),
        0,
      ),
      formatMedian(measured.map(([rate, releasedRate]) => rate / releasedRate)),
    ];
    console.log(`| ${[workload.name, workload.clients, ...figures].join(' | ')} |`);
  }
} finally {
  await scope.end();
}
