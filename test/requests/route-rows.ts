import { mebibyte } from '../../src/common/types.ts';
import {
  constant,
  consumes,
  coveredBy,
  each,
  isEndless,
  load,
  type Row,
  reconfigures,
} from './row.ts';
import { bullJob, dayMs, emptyObjects, jsonText } from './scenes.ts';
import { times } from './times.ts';

/** The method comes from the row's name. A body that is not a string is sent as JSON. */
export type HttpRequest = readonly [path: string, body?: unknown, contentType?: string];

/** The default of `limits.bodyMaxBytes`. */
const bodyMaxBytes = 10 * mebibyte;
const fullArray = (): string => emptyObjects(Math.floor(bodyMaxBytes / 3) - 10);
const jsonValue = (bytes: number): unknown => JSON.parse(emptyObjects(Math.floor(bytes / 3) - 1));
const composeFile = `ServiceType: Mock\nservices:\n${times(
  200,
  index =>
    `  web-${index}:\n    image: web\n    deploy: {replicas: 5}\n    environment:\n${times(25, name => `      NAME_${name}: value\n`).join('')}`,
).join('')}`;

export const routeRows: Readonly<Record<string, Row<HttpRequest>>> = {
  ...each(
    `GET /livez, GET /readyz, GET /hello, GET /v1/endpoints, GET /v1/gossip, GET /v1/placement,
    GET /v1/batches/:uuid, GET /v1/machines, GET /v1/schedules/:id, GET /v1/queues/:queue,
    POST /v1/kv/*key/incr, DELETE /v1/kv/*key, POST /v1/leases, POST /v1/leases/:id/keepalive,
    POST /v1/locks/:name/renew, POST /v1/locks/:name/release, PATCH /v1/queues/:queue,
    DELETE /v1/queues/:queue/deduplication/:id, DELETE /v1/schedules/:id,
    DELETE /v1/machines/:machine, POST /v1/backup/record`,
    constant,
  ),
  'GET /openapi.json': load('empty', ['/openapi.json']),
  'GET /metrics': load('queues', ['/metrics']),
  'GET /v1/cluster': load('queues', ['/v1/cluster?details=true']),
  'GET /v1/diagnostics': load('queues', ['/v1/diagnostics']),
  'GET /v1/backup': load('empty', ['/v1/backup'], isEndless),
  'GET /v1/backup/log': load('largeValue', ['/v1/backup/log?after=0']),
  'POST /v1/snapshots': load('empty', ['/v1/snapshots', {}]),
  ...each(
    `POST /v1/leader/transfer, PUT /v1/members/:id, DELETE /v1/members/:id,
    POST /v1/members/:id/replace`,
    reconfigures,
  ),

  'POST /put_all': load('empty', () => ['/put_all', fullArray()]),
  'POST /put_key': load('empty', () => ['/put_key', `{"a":${fullArray()}}`]),
  'GET /v1/entries': load('journal', ({ lastEntry }) => [
    `/v1/entries?from=${lastEntry - 10_000}&limit=10000`,
  ]),
  'GET /v1/entries/tail': load(
    'journal',
    ({ lastEntry }) => [`/v1/entries/tail?from=${lastEntry - 1_000_000}`],
    isEndless,
  ),
  'GET /v1/streams': coveredBy('query journal.streams'),
  'POST /v1/entries/read': coveredBy('query journal.readPages'),
  'POST /v1/consumers/wait': constant,
  'GET /v1/consumers': constant,
  'POST /v1/entries/trim': coveredBy('query journal.planTrim'),
  'POST /v1/entries/lost': coveredBy('operation journal.declareLost'),
  'GET /v1/retention': constant,
  ...each('PUT /v1/retention, DELETE /v1/retention', coveredBy('query journal.planTrim')),

  'PUT /v1/kv/*key': load('empty', () => ['/v1/kv/new/0', jsonText(bodyMaxBytes)], consumes),
  'GET /v1/kv/*key': load('largeValue', ['/v1/kv/large']),
  'GET /v1/kv': load('values', ['/v1/kv?prefix=values/&limit=10000']),
  'DELETE /v1/kv': coveredBy('operation keys.delete'),
  'POST /v1/kv/compact': coveredBy('operation keys.compact'),
  'POST /v1/txn': load(
    'empty',
    () => {
      const jobs = times(10_000, () => ({ queue: 'new', payload: 1 }));
      return ['/v1/txn', `{"then":${JSON.stringify(times(4, () => ({ op: 'add_jobs', jobs })))}}`];
    },
    consumes,
  ),
  'POST /v1/calls': load('values', [
    '/v1/calls',
    { calls: times(64, () => ({ method: 'GET', path: '/v1/kv?prefix=values/&limit=10000' })) },
  ]),
  'GET /v1/watch': load(
    'history',
    ({ history }) => [`/v1/watch?prefix=history/&prev=true&after=${history.keys}`],
    isEndless,
  ),

  'GET /v1/leases': load('leases', ['/v1/leases?limit=1000']),
  'GET /v1/leases/:id': load('keys', ({ keysLease }) => [`/v1/leases/${keysLease}?limit=1000`]),
  'POST /v1/leases/keepalive': load('leases', ({ leases }) => [
    '/v1/leases/keepalive',
    { leases: leases.slice(0, 1000) },
  ]),
  'DELETE /v1/leases/:id': coveredBy('operation leases.revoke'),
  'GET /v1/locks': load('locks', ['/v1/locks?limit=1000']),
  'GET /v1/locks/:name': load('locks', ['/v1/locks/lock-0']),
  'GET /v1/locks/:name/watch': load('locks', ['/v1/locks/lock-0/watch'], isEndless),
  'POST /v1/locks/:name/acquire': load(
    'locks',
    ['/v1/locks/lock-1/acquire', { holder: 'new', ttl: 1, waitMs: 500 }],
    { refusal: 'lockHeld' },
  ),

  'POST /v1/jobs': load(
    'empty',
    () => ['/v1/jobs', times(10_000, () => ({ queue: 'new', payload: jsonValue(750) }))],
    consumes,
  ),
  'POST /submit': coveredBy('http POST /v1/jobs'),
  'GET /v1/jobs': load('readyJobs', ['/v1/jobs?queue=ready&state=ready&limit=1000']),
  'GET /v1/jobs/:id': load('dependentJobs', ['/v1/jobs/child-0?wait=1']),
  'GET /v1/jobs/:id/after': load('dependentJobs', ['/v1/jobs/child-0/after']),
  'GET /v1/jobs/:id/logs': load('claimedJobs', ['/v1/jobs/claimed-0/logs']),
  'GET /v1/jobs/events': load(
    'history',
    ({ history }) => [`/v1/jobs/events?details=true&after=${history.jobs}`],
    isEndless,
  ),
  'POST /v1/jobs/bulk': load(
    'readyJobs',
    ['/v1/jobs/bulk', { action: 'cancel', queue: 'ready', state: 'ready' }],
    consumes,
  ),
  'POST /v1/queues/:queue/clean': coveredBy('operation jobs.cleanEarlier'),
  'POST /v1/jobs/:id/remove': coveredBy('operation jobs.delete'),
  ...each(
    'DELETE /v1/jobs/:id, POST /v1/jobs/:id/retry, POST /v1/jobs/:id/promote',
    coveredBy('operation jobs.steer'),
  ),
  'POST /v1/jobs/claim': load(
    'readyJobs',
    ['/v1/jobs/claim', { worker: 'w', queues: ['ready'], max: 1000, leaseMs: dayMs, waitMs: 500 }],
    consumes,
  ),
  'POST /v1/jobs/settle': load(
    'claimedJobs',
    ({ claims }) => {
      const result = jsonValue(8000);
      return [
        '/v1/jobs/settle',
        { jobs: claims.map(job => ({ ...job, action: 'complete', result })) },
      ];
    },
    consumes,
  ),
  ...each(
    `POST /v1/jobs/:id/heartbeat, POST /v1/jobs/:id/complete, POST /v1/jobs/:id/fail,
    POST /v1/jobs/:id/postpone, POST /v1/jobs/:id/release`,
    coveredBy('http POST /v1/jobs/settle'),
  ),
  'POST /v1/jobs/held': load('claimedJobs', ({ claims }) => ['/v1/jobs/held', { jobs: claims }]),
  'POST /v1/jobs/:id/logs': load('claimedJobs', ({ claims }) => [
    '/v1/jobs/claimed-0/logs',
    { token: claims[0]?.token, lines: times(1000, () => 'x'.repeat(4096)) },
  ]),
  'POST /v1/steps': load('claimedJobs', ({ claims }) => [
    '/v1/steps',
    { steps: claims.map(claim => ({ action: 'receive', ...claim, name: 'other', index: 0 })) },
  ]),
  'GET /v1/jobs/:id/steps': load('jobSteps', ['/v1/jobs/stepped/steps?limit=1000']),
  'POST /v1/jobs/:id/messages': load('jobSteps', ['/v1/jobs/stepped/messages', { name: 'vote' }]),
  'GET /v1/queues': load('queues', ['/v1/queues']),
  'GET /v1/workers': load('claimedJobs', ['/v1/workers?idle=true&limit=1000']),
  'GET /v1/schedules': load('schedules', ['/v1/schedules?limit=1000']),
  'PUT /v1/schedules/:id': load('schedules', () => [
    '/v1/schedules/last',
    { cron: '0 23 29 2 *', timezone: 'Europe/Rome', payload: jsonValue(mebibyte) },
  ]),

  'POST /v1/bullmq/write': load(
    'empty',
    () => {
      const fields = { timestampMs: 1, delayMs: 0, priority: 0 };
      const jobs = times(10_000, () => ({ ...bullJob('new'), ...fields }));
      const operations = times(2, () => ({ op: 'bullmq.add', atMs: 1, jobs }));
      return ['/v1/bullmq/write', { operations }];
    },
    consumes,
  ),
  'POST /v1/bullmq/read': load('bullFlow', () => {
    const query = { query: 'bullmq.children', queue: 'flow', id: 'root', status: 'unprocessed' };
    const queries = times(32, () => ({ ...query, skip: 40_000, limit: 10_000 }));
    return ['/v1/bullmq/read', { queries }];
  }),
  'GET /v1/bullmq/schedulers': load('bullSchedulers', ['/v1/bullmq/schedulers?limit=1000']),
  'POST /v1/bullmq/events': load('history', ({ history }) => [
    '/v1/bullmq/events',
    { queue: 'history', after: history.bullmq, waitMs: 10_000 },
  ]),

  'POST /v1/machines/:machine/commands/:command': load('table', [
    '/v1/machines/table/commands/put',
    times(10_000, String),
  ]),
  'GET /v1/machines/:machine/queries/:query': load('table', ['/v1/machines/table/queries/read']),
  'POST /v1/machines/:machine/queries/:query': load('table', () => [
    '/v1/machines/table/queries/read',
    jsonValue(mebibyte),
  ]),

  'POST /v1/deployments': load('services', [
    '/v1/deployments?name=shop-0&plan=true',
    composeFile,
    'application/yaml',
  ]),
  'GET /v1/deployments': load('services', ['/v1/deployments?limit=1000']),
  'GET /v1/deployments/:name': load('services', ['/v1/deployments/shop-0']),
  'GET /v1/deployments/:name/logs': {
    exemption: 'it relays the output of running instances, and the campaign runs none',
  },
  'GET /v1/instances': load('services', ['/v1/instances']),
  'GET /v1/nodes': load('services', ['/v1/nodes']),
  'GET /v1/volumes': coveredBy('query services.volumeCopies'),
  ...each('GET /v1/placements, GET /v1/placements/:name', coveredBy('query services.decisions')),
  'PATCH /v1/deployments/:name': coveredBy('operation services.scale'),
  'DELETE /v1/deployments/:name': coveredBy('operation services.remove'),
  'POST /v1/deployments/:name/rollback': coveredBy('operation services.deploy'),
  ...each(
    `POST /v1/deployments/:name/restart, POST /v1/deployments/:name/migrate,
    DELETE /v1/volumes/:name, POST /v1/nodes/:node/drain, POST /v1/nodes/:node/cordon,
    POST /v1/nodes/:node/uncordon, PATCH /v1/placement`,
    coveredBy('operation services.restart'),
  ),

  'GET /v1/auth/whoami': coveredBy('query auth.whoami'),
  'GET /v1/auth/users': load('accounts', ['/v1/auth/users']),
  'GET /v1/auth/roles': load('accounts', ['/v1/auth/roles']),
  'GET /v1/auth/tokens': load('accounts', ['/v1/auth/tokens']),
  'GET /v1/auth/certificates': load('accounts', ['/v1/auth/certificates']),
  'GET /v1/auth/audit': load('accounts', ['/v1/auth/audit?limit=1000']),
  'POST /v1/auth/certificates/revoke': load('accounts', [
    '/v1/auth/certificates/revoke',
    { certificate: 'abcd', force: true },
  ]),
  ...each(
    `POST /v1/auth/users, PATCH /v1/auth/users/:name, DELETE /v1/auth/users/:name,
    PUT /v1/auth/roles/:name, PATCH /v1/auth/roles/:name, DELETE /v1/auth/roles/:name,
    POST /v1/auth/tokens, DELETE /v1/auth/tokens/:id`,
    coveredBy('operation auth.putRole'),
  ),
};
