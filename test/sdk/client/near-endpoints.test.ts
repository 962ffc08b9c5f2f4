import { setTimeout as wait } from 'node:timers/promises';
import test from 'ava';
import { until } from '../../fixtures/until.ts';
import { type MockGateway, respond, withMockGateways } from './mock-gateways.ts';

type Gateway = {
  role?: string;
  delayMs?: number;
  isDown?: boolean;
  readiness?: object | undefined;
};

const page = { entries: [], next: null, last: 0, first_kept: 1 };

/** Gateways whose state the test sets. Each reports its position as the revision or the last entry. */
const createGateways = (states: readonly Gateway[]): MockGateway[] =>
  states.map((state, at) => async ({ url }, response) => {
    const { role = 'forwarding; cluster=a', delayMs = 0, readiness = { status: 'ready' } } = state;
    await wait(delayMs);
    response.setHeader('X-Raft-Gateway', role);
    if (state.isDown) respond(response, { code: 'noLeader', detail: '' }, 503);
    else if (url === '/readyz') respond(response, readiness);
    else respond(response, { ...page, last: at });
  });

test('calls return to the first endpoint that is ready after a failover', async t => {
  const states = [{ isDown: true }, { isDown: true }, {}] as const satisfies Gateway[];
  await withMockGateways(createGateways(states), async ({ client: { log } }) => {
    t.is((await log.read()).last, 2);
    for (const at of [1, 0] as const) {
      Object.assign(states[at], { isDown: false });
      await until(`a call to endpoint ${at}`, async () => (await log.read()).last === at);
    }
  });
});

for (const [title, change] of Object.entries<Gateway>({
  'another program': { readiness: { ok: true } },
  'a gateway of another cluster': { role: 'forwarding; cluster=b' },
})) {
  test(`calls do not return to an address that ${title} has taken`, async t => {
    const first: Gateway = { isDown: true };
    await withMockGateways(createGateways([first, {}]), async ({ client, requests }) => {
      await client.log.read();
      Object.assign(first, { isDown: false }, change);
      await until(
        'four rounds of probes',
        async () => {
          t.is((await client.log.read()).last, 1);
          return requests.filter(({ url }) => url === '/readyz').length >= 4;
        },
        120_000,
      );
    });
  });
}

test('a client that has not failed over sends no probe', async t => {
  await withMockGateways(
    createGateways([{ role: 'leader; cluster=a' }, {}]),
    async ({ client, requests }) => {
      for (let count = 0; count < 10; count += 1) await client.log.read();
      t.is(requests.length, 10);
    },
  );
});

test("pages come from the leader's gateway if it is about as near", async t => {
  const gateways = createGateways([{ delayMs: 20 }, { delayMs: 20, role: 'leader; cluster=a' }]);
  await withMockGateways(gateways, async ({ client: { log } }) => {
    await t.notThrowsAsync(
      until('a page from the leader', async () => (await log.read()).last === 1),
    );
  });
});

test("pages come from the current gateway if the leader's is far", async t => {
  const gateways = createGateways([{}, { delayMs: 600, role: 'leader; cluster=a' }]);
  await withMockGateways(gateways, async ({ client, requests }) => {
    await until('two rounds of probes', async () => {
      t.is((await client.log.read()).last, 0);
      return requests.filter(({ url }) => url === '/livez').length > 12;
    });
  });
});

test('a page that is arriving is not requested again', async t => {
  const dripping: MockGateway = async (_, response) => {
    for (let count = 0; count < 40; count += 1) {
      response.write(' ');
      await wait(100);
    }
    response.end(JSON.stringify(page));
  };
  await withMockGateways([dripping, dripping], async ({ client, requests }) => {
    await client.log.read({ timeoutMs: 60_000 });
    t.is(requests.length, 1);
  });
});
