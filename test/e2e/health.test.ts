import test from 'ava';
import { type ClusterBody, TestCluster } from '../fixtures/test-cluster.ts';
import { until } from '../fixtures/until.ts';

/* Tests the health report with servers that are partitioned, replaced or down. */

type Readiness = Pick<ClusterBody, 'health' | 'reason' | 'survives'>;

test.serial(
  'health is YELLOW when a server is reachable by the gateway but not by its peers',
  async t => {
    const cluster = await TestCluster.start(t, { hasProxies: true });
    t.like(await cluster.waitForHealth('GREEN'), {
      reason: 'all 3 servers are healthy',
      survives: 1,
    });
    const leader = await cluster.leader();
    const [isolated = '', other = ''] = cluster.ids.filter(id => id !== leader);
    cluster.partition(isolated, leader);
    cluster.partition(isolated, other);
    const view = await cluster.waitForHealth('YELLOW');
    t.regex(view.reason, new RegExp(`^${isolated} is partitioned from the leader \\S+$`));
    t.like(view, { survives: 0 });
    await until('/readyz to report it', async () => {
      const { body } = await cluster.get<Readiness>('/readyz');
      return body.health === 'YELLOW' && body.survives === 0;
    });
    t.is((await cluster.put([{ still: 'serves' }])).status, 200);
    cluster.heal(isolated, leader);
    cluster.heal(isolated, other);
    await cluster.waitForHealth('GREEN');
  },
);

test.serial(
  'replacing a running member returns 409; after a stopped member is replaced, health is YELLOW until the new server starts',
  async t => {
    const cluster = await TestCluster.start(t);
    await cluster.waitForHealth('GREEN');
    const leader = await cluster.leader();
    const [follower = ''] = cluster.ids.filter(id => id !== leader);
    const replace = async (body?: object) => {
      const text = body === undefined ? undefined : JSON.stringify(body);
      const response = await cluster.send('POST', `/v1/members/${follower}/replace`, text);
      return { status: response.status, ...JSON.parse(response.body) };
    };
    const rejectedReplace = await replace();
    t.like(rejectedReplace, { status: 409, code: 'stillThere', outcome: 'rejected' });
    t.regex(rejectedReplace.hint, new RegExp(`Stop ${follower} first`));
    t.like(await replace({ address: 'localhost:1' }), { status: 422, code: 'wrongShape' });
    t.like(await replace({ with: follower, address: 'localhost:1' }), { status: 422 });
    t.like(await replace({ with: 'n9' }), { status: 422 });
    t.like(await replace({ forse: true }), { status: 422 });
    t.is((await cluster.view()).health, 'GREEN', 'nothing has changed');

    await cluster.kill(follower);
    await until(`${leader} to lose contact with the killed server`, async () => {
      const { members } = await cluster.view();
      return members.some(
        member => member.id === follower && !member.following && !member.reachable,
      );
    });
    t.is((await replace()).status, 202);
    const view = await until('health to report the missing replacement', async () => {
      const current = await cluster.view();
      return current.reason.includes(`${follower} has not started yet at`) ? current : undefined;
    });
    t.like(view, { health: 'YELLOW', survives: 0 });
    cluster.wipe(follower);
    cluster.startServer(follower);
    await cluster.waitForHealth('GREEN');
  },
);

test.serial(
  'member removal, member replacement and leadership transfer return 404 for an unknown server',
  async t => {
    const cluster = await TestCluster.start(t);
    const requests: readonly (readonly [string, string, string?])[] = [
      ['DELETE', '/v1/members/n9'],
      ['POST', '/v1/members/n9/replace'],
      ['POST', '/v1/leader/transfer', '{"to":"n9"}'],
    ];
    for (const [method, path, body] of requests) {
      const response = await cluster.send(method, path, body);
      const problem = JSON.parse(response.body);
      t.is(response.status, 404, response.body);
      t.like(problem, { code: 'unknownServer', outcome: 'rejected' });
      t.regex(problem.detail, /there is no n9, only n0, n1, n2/);
      t.regex(problem.hint, /\/v1\/cluster/);
    }
    const leader = await cluster.leader();
    const selfTransfer = await cluster.send('POST', '/v1/leader/transfer', `{"to":"${leader}"}`);
    t.is(selfTransfer.status, 200);
    t.like(JSON.parse(selfTransfer.body), { leader });
  },
);

test.serial('/readyz returns 503 with the reason when there is no majority', async t => {
  const cluster = await TestCluster.start(t);
  const leader = await cluster.leader();
  const [first = '', other = ''] = cluster.ids.filter(id => id !== leader);
  await cluster.kill(first, other);
  const { body, headers } = await until('a 503 from /readyz', async () => {
    const response = await cluster.get<{ code: string; detail: string }>('/readyz');
    return response.status === 503 ? response : undefined;
  });
  t.regex(headers.get('content-type') ?? '', /^application\/problem\+json/);
  t.is(body.code, 'noLeader');
  t.regex(
    body.detail,
    new RegExp(`${first}, ${other} cannot be reached|${other}, ${first} cannot`),
  );
  t.is((await cluster.view()).health, 'RED');
});
