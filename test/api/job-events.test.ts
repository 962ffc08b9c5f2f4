import test from 'ava';
import { serializeDetailedJobEvent } from '../../src/api/jobs/job-events.ts';
import { encodeUtf8 } from '../../src/common/codec/byte-string.ts';

test('a job event has the digits of a result or progress, on one line', t => {
  const json = encodeUtf8('[1879023456789012345,\r\n1.10]');
  for (const field of ['result', 'progress']) {
    const change = { number: 1, place: 1, atMs: 0, state: 'done', [field]: json };
    const [, text] = serializeDetailedJobEvent(change as never);
    t.true(text.endsWith(`"${field}":[1879023456789012345,  1.10]}`), text);
  }
});
