import assert from 'node:assert/strict';
import { type FeedSubscriber, WatchFeed } from '../../../src/client/watch/watch-feed.ts';
import { watchRouting } from '../../../src/client/watch/watch-routing.ts';
import type { Case } from '../../fixtures/cases.ts';
import { until } from '../../fixtures/until.ts';
import { collect, withEmbeddedGateway } from '../auth/secured-gateway.ts';

export const replayBufferCases: readonly Case[] = [
  {
    title: 'a shared stream replays nothing from before a removal, even one without a scope',
    run: () => {
      const feed = new WatchFeed(watchRouting['journal.select'] as never, 0, 1000);
      const canJoin = (through: number): boolean =>
        feed.canJoin({ through, spec: { reader: { allowTruncated: true } } } as FeedSubscriber);
      feed.publish([], 5);
      assert.ok(canJoin(0));
      feed.removeConcerned({ asOf: 1, removed: [] });
      assert.deepEqual([4, 5].map(canJoin), [false, true]);
    },
  },
  {
    title: 'a gateway does not replay a removed entry that another tail has received',
    run: () =>
      withEmbeddedGateway('connect', async gateway => {
        const tail = async () =>
          collect(await gateway.send('', 'GET /v1/entries/tail?from=1&allowTruncated=true'));
        const live = await tail();
        await gateway.admin('POST /put_all?stream=a', [{ text: 'removed' }, { text: 'kept' }]);
        await until('the entries', () => live.text.includes('kept'));
        await gateway.admin('POST /v1/entries/trim', { stream: 'a', before: 2 });
        const late = await tail();
        await until('the replay', () => late.text.includes('kept'));
        assert.doesNotMatch(late.text, /removed/);
      }),
  },
];
