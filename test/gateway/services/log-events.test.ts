import { once } from 'node:events';
import { PassThrough, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import test from 'ava';
import { ClusterError } from '../../../src/common/errors/cluster-error.ts';
import { toLogEvents } from '../../../src/gateway/services/log-events.ts';
import { until } from '../../fixtures/until.ts';

test('each service log line becomes one server-sent event, regardless of chunk boundaries', async t => {
  const chunks = [...Buffer.from('é\r1\n\n')].map(byte => Buffer.of(byte));
  const events = await text(toLogEvents(Readable.from(chunks, { objectMode: false })));
  t.is(events, 'event:log\ndata:{"line":"é\\r1"}\n\nevent:log\ndata:{"line":""}\n\n');
});

test('an idle service log stream sends SSE keep-alive comments until the reader closes it', async t => {
  const source = new PassThrough();
  const events = toLogEvents(source, 1);
  t.is(String(await once(events, 'data')), ':\n\n');
  events.destroy();
  await until('the source is closed', () => source.destroyed);
});

test('a service log stream finishes with an "end" event with the code "unauthenticated" when the client\'s token is revoked', async t => {
  const text = new PassThrough();
  const events = toLogEvents(text);
  text.destroy(new ClusterError('unauthenticated', 'revoked'));
  t.is(
    (await events.toArray()).join(''),
    'event:end\ndata:{"code":"unauthenticated","detail":"revoked"}\n\n',
  );
});
