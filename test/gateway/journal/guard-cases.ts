import assert from 'node:assert/strict';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { type SecuredGateway, withEmbeddedGateway } from '../auth/secured-gateway.ts';

type Preview = { readonly trimmed: number; readonly losses?: readonly string[] };

const trim = 'POST /v1/entries/trim';
const setRule = 'PUT /v1/retention';
const dayMs = 86_400_000;
const mebibyte = 2 ** 20;

/** Returns the code of the error, or `done`. */
async function attempt(gateway: SecuredGateway, request: string, body?: object, token?: string) {
  const response = await gateway.send(token ?? gateway.cluster.security.adminToken, request, body);
  return ((await response.json()) as { code?: string }).code ?? 'done';
}

export const guardCases: readonly Case[] = [
  {
    title: 'a trim that deletes more than it names needs a confirmation, and its dry run says why',
    run: () =>
      withEmbeddedGateway('connect', async gateway => {
        await gateway.admin(setRule, { prefix: 'eu/orders/', maxAgeMs: dayMs });
        for (const stream of ['eu/orders/1', 'a/17-old', 'b/17/1', 'b/17/2', 'b/170'])
          await gateway.admin(`POST /put_all?stream=${stream}`, [{}]);
        for (const request of [
          { prefix: 'a/17' },
          { prefix: 'b/17' },
          { prefix: 'eu/' },
          { before: 2 },
        ]) {
          assert.equal(await attempt(gateway, trim, request), 'unconfirmedLoss');
          const preview = await gateway.admin<Preview>(trim, { ...request, dryRun: true });
          assert.equal(preview.losses?.length, 1);
        }
        assert.equal(await attempt(gateway, trim, { prefix: 'b/*' }), 'wrongShape');
        assert.equal((await gateway.admin<Preview>(trim, { before: 6, confirm: true })).trimmed, 5);
      }),
  },
  {
    title: 'a change of rules that deletes entries at once needs a confirmation',
    run: () =>
      withEmbeddedGateway('connect', async gateway => {
        const outer = { prefix: 'mail/', maxAgeMs: dayMs, maxBytes: mebibyte };
        const inner = { prefix: 'mail/legal/', maxAgeMs: dayMs };
        for (const rule of [outer, inner]) await gateway.admin(setRule, rule);
        const entries = Array(600).fill({ text: 'x'.repeat(1024) });
        for (const stream of ['mail/legal/1', 'mail/legal/2'])
          await gateway.admin(`POST /put_all?stream=${stream}`, entries);
        await until('the age', async () => {
          const request = { prefix: 'mail/', olderThanMs: 1000, dryRun: true };
          return (await gateway.admin<Preview>(trim, request)).trimmed > 0;
        });
        const removal = 'DELETE /v1/retention?prefix=mail/legal/';
        for (const change of [{ maxAgeMs: 1000 }, { maxBytes: mebibyte }, { prefix: 'mail/leg' }])
          assert.equal(await attempt(gateway, setRule, { ...inner, ...change }), 'unconfirmedLoss');
        assert.equal(await attempt(gateway, removal), 'unconfirmedLoss');

        const { token } = await gateway.addUser(['monitor']);
        assert.equal(await attempt(gateway, removal, undefined, token), 'permissionDenied');
        // An application sets its rules at each start, whether or not entries are about to expire.
        const strict = { ...inner, maxAgeMs: 1000, maxBytes: mebibyte };
        assert.equal(await attempt(gateway, setRule, { ...strict, confirm: true }), 'done');
        assert.equal(await attempt(gateway, setRule, strict), 'done');
      }),
  },
];
