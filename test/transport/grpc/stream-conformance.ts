import { type ClientDuplexStream, status } from '@grpc/grpc-js';
import type { ExecutionContext } from 'ava';
import { streamsPerMethodMax } from '../../../src/transport/grpc/stream-limiter.ts';
import { until } from '../../fixtures/until.ts';

type Stream = ClientDuplexStream<object, unknown>;

/** One client connection to a gRPC port. */
export type StreamSubject = {
  /** Opens a long-lived call that responds to each `request`. */
  open(): Stream;
  readonly request: object;
  /** Makes a short call, and a streaming call of another method. */
  callOthers(): Promise<unknown>;
};

const waitMs = 120_000;
/** A Node.js client fails its own connection once it has queued more than 5,000 frames. */
const unansweredMax = 4000;

/** Opens calls, and resolves once each has a response or an error. */
export async function openStreams(subject: StreamSubject, count: number) {
  const served: Stream[] = [];
  const errorCodes: status[] = [];
  const awaitAnswers = (total: number) =>
    until('the calls', () => served.length + errorCodes.length === total, waitMs);
  for (let index = 0; index < count; index += 1) {
    if (index % unansweredMax === 0) await awaitAnswers(index);
    const stream = subject.open();
    const record = ({ code }: { code: status }): void => void errorCodes.push(code);
    stream.on('error', () => undefined).once('error', record);
    stream.once('data', () => served.push(stream.off('error', record))).write(subject.request);
  }
  await awaitAnswers(count);
  return { served, errorCodes };
}

/** Checks that the streams neither block other calls, nor break the connection when cancelled. */
export async function checkManyStreams(t: ExecutionContext, subject: StreamSubject, count: number) {
  t.timeout(waitMs);
  const { served, errorCodes } = await openStreams(subject, count);
  const servedCount = Math.min(count, streamsPerMethodMax);
  t.is(served.length, servedCount);
  t.deepEqual(errorCodes, Array(count - servedCount).fill(status.RESOURCE_EXHAUSTED));
  await subject.callOthers();

  const survivor = served.pop() as Stream;
  let outcome: string | undefined;
  survivor.on('data', () => (outcome ??= 'served')).on('error', error => (outcome ??= `${error}`));
  for (const stream of served) stream.cancel();
  survivor.write(subject.request);
  t.is(await until('the remaining call', () => outcome, waitMs), 'served');
  survivor.cancel();
  await subject.callOthers();
  const reopened = await openStreams(subject, Math.min(servedCount, 2000));
  t.deepEqual(reopened.errorCodes, []);
}
