import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import test from 'ava';
import {
  createInboundStreams,
  makeWireEnvelope,
  streamOwnerScenarios,
} from './stream-owner-scenarios.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;
const usedBytes = (): number => {
  collectGarbage();
  return process.memoryUsage().heapUsed;
};

for (const { title, holds } of streamOwnerScenarios) test(title, t => t.true(holds()));

test('vote requests from non-members do not leak memory', t => {
  const { handlers, received } = createInboundStreams();
  let replyCount = 0;
  const bytesBefore = usedBytes();
  for (let count = 0; count < 20_000; count += 1) {
    const call = {
      getPeer: () => 'somewhere',
      request: { envelope: makeWireEnvelope(`stranger${count}`) },
    };
    handlers.RequestVote(call as never, error => {
      if (error !== null) replyCount += 1;
    });
  }
  t.is(replyCount, 20_000, 'every request is rejected immediately');
  received.length = 0;
  const grownBytes = usedBytes() - bytesBefore;
  t.true(grownBytes < 2 * 1024 * 1024, `the heap grew by ${grownBytes} bytes`);
  t.is(typeof handlers.RequestVote, 'function', 'the handlers were not garbage-collected');
});
