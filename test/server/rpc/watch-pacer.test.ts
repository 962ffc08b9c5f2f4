import { PassThrough } from 'node:stream';
import test from 'ava';
import { scheduler } from '../../../src/common/scheduling/scheduler.ts';
import { CallBuffers } from '../../../src/server/rpc/call-buffers.ts';
import { WatchPacer } from '../../../src/server/rpc/reads/watch-pacer.ts';
import { until } from '../../fixtures/until.ts';

test('one watch at a time reads a large page, and the next open one follows when it has sent it', async t => {
  const reading = new Map<string, () => void>();
  const [, second] = ['first', 'second', 'third'].map(name => {
    const stream = Object.assign(new PassThrough({ objectMode: true }).resume(), {
      cancelled: false,
    });
    const pacer = new WatchPacer({
      stream,
      buffers: new CallBuffers(stream as never, 'Watch'),
      after: 0,
      createSource: watcher => ({
        ping: () => undefined,
        advance() {
          if (watcher.waitingBytes === 0) reading.set(name, () => watcher.send([], 1));
        },
      }),
      isFarBehind: cursor => cursor === 0,
      encode: () => [],
      end: () => t.fail(),
      onFailure: error => t.fail(String(error)),
    });
    t.teardown(() => pacer.stop());
    pacer.advance();
    return pacer;
  });
  const listReaders = () => until('the scheduler', () => !scheduler.isBusy && [...reading.keys()]);
  t.deepEqual(await listReaders(), ['first']);
  second?.stop();
  reading.get('first')?.();
  t.deepEqual(await listReaders(), ['first', 'third']);
});
