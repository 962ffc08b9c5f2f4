import { append } from '../../../src/consensus/replication/append.ts';
import type { Entry, Message, PullBatch } from '../../../src/consensus/state/types.ts';
import { Random } from '../../../src/simulation/core/random.ts';
import type { PullEntriesReply } from '../../../src/transport/generated/gossipraft/PullEntriesReply.ts';
import type { MessageStream } from '../../../src/transport/grpc/counted-writer.ts';
import { PullReplyQueue } from '../../../src/transport/peer/pull-replies.ts';
import { ChunkAssembler, chunkMaxBytes } from '../../../src/transport/wire/chunks.ts';
import { EnvelopeWriter } from '../../../src/transport/wire/envelope-stream.ts';
import { readPullReply } from '../../../src/transport/wire/messages.ts';
import { MalformedMessage } from '../../../src/transport/wire/validate.ts';
import {
  at,
  fact,
  makeEntries,
  makeMessage,
  monotonicMs,
  replica,
} from '../../consensus/fixtures.ts';

/*
 * Checks that the transport delivers only intact entries at the right positions, using random pull
 * streams with lost and duplicated messages and a restart midway. Also checks that the log tail
 * retains about as much memory as it accounts for.
 */

const entryCount = 6;
const batchesPerStream = 3;

/** A fake stream that buffers messages until the test reads them. */
class FakeStream implements MessageStream<PullEntriesReply> {
  readonly writableEnded = false;
  readonly #inFlight: { readonly message: PullEntriesReply; readonly taken: () => void }[] = [];

  write(message: PullEntriesReply, taken: () => void): void {
    this.#inFlight.push({ message, taken });
  }

  next(): PullEntriesReply | undefined {
    const first = this.#inFlight.shift();
    first?.taken();
    return first?.message;
  }
}

const sizes = [0, 100, 20_000, chunkMaxBytes, chunkMaxBytes + 1, 700_000] as const;

function randomEntries(random: Random): Entry[] {
  return makeEntries(Array.from({ length: entryCount }, () => 1)).map((entry, index) => ({
    ...entry,
    payload: new Uint8Array(random.pick(sizes)).fill(16 * index + random.below(16)),
  }));
}

/** Runs random pull streams and returns the first failure, or undefined if all pass. */
export function checkPullStreams(runs: number): string | undefined {
  for (let run = 1; run <= runs; run += 1) {
    const problem = pullOnce(new Random(run));
    if (problem !== undefined) return `stream ${run}: ${problem}`;
  }
  return undefined;
}

const { envelope } = makeMessage({ type: 'updatePosition', isOneWay: false }, [fact('n1')]);

function pullOnce(random: Random): string | undefined {
  const entries = randomEntries(random);
  const puller = new Puller(entries);
  const wire = new FakeStream();
  const replies = new PullReplyQueue(wire, new EnvelopeWriter());
  const loss = random.pick([0, 0.1, 0.4] as const);
  /** How often to deliver a message: 0 if it is lost, 2 if it is duplicated, otherwise 1. */
  const copies = (): number => (random.chance(loss) ? 2 * random.below(2) : 1);
  sendAll(replies, 1, entries);
  for (const reply of taken(wire, random.below(4))) puller.receive(reply, copies());
  sendAll(replies, 2, entries);
  let staleBytes = 0;
  for (const reply of taken(wire, Number.POSITIVE_INFINITY)) {
    if (reply.batch?.pullId === 1) staleBytes += bytesOf(reply);
    puller.receive(reply, copies());
  }
  if (staleBytes > 3 * chunkMaxBytes) return `received ${staleBytes} bytes of an abandoned stream`;
  return puller.problem ?? (loss > 0 ? undefined : puller.missing());
}

function* taken(wire: FakeStream, count: number): Generator<PullEntriesReply> {
  for (let index = 0; index < count; index += 1) {
    const reply = wire.next();
    if (reply === undefined) return;
    yield reply;
  }
}

const bytesOf = ({ batch }: PullEntriesReply): number =>
  (batch?.entries ?? []).reduce((sum, { payload }) => sum + (payload?.length ?? 0), 0);

function sendAll(replies: PullReplyQueue, pullId: number, entries: readonly Entry[]): void {
  const step = Math.ceil(entries.length / batchesPerStream);
  for (let from = 0; from < entries.length; from += step) {
    const batch: PullBatch = {
      type: 'pullBatch',
      pullId,
      prev: at(from === 0 ? 0 : 1, from),
      entries: entries.slice(from, from + step),
      sourceLast: at(1, entries.length),
      path: [],
    };
    replies.send(envelope as Message['envelope'], batch);
  }
}

/** Decodes pull replies as a server does and compares the entries with the source's. */
class Puller {
  readonly #entries: readonly Entry[];
  readonly #received = new Set<number>();
  #assembler = createAssembler();
  problem: string | undefined;

  constructor(entries: readonly Entry[]) {
    this.#entries = entries;
  }

  receive({ batch }: PullEntriesReply, copies: number): void {
    for (let copy = 0; copy < copies; copy += 1) this.#receiveOnce(batch);
  }

  #receiveOnce(batch: PullEntriesReply['batch']): void {
    const wire = { reply: 'batch', batch: { ...batch, piece: batch?.piece ?? null } };
    try {
      const body = readPullReply(wire as never, this.#assembler);
      if (body.type === 'pullBatch') this.#verify(body);
    } catch (error) {
      if (!(error instanceof MalformedMessage)) throw error;
      // A real link would reconnect here.
      this.#assembler = createAssembler();
    }
  }

  missing(): string | undefined {
    const [first] = this.#entries.filter(({ index }) => !this.#received.has(index));
    return first === undefined ? undefined : `entry ${first.index} was not received`;
  }

  #verify({ prev, entries }: PullBatch): void {
    let { index } = prev;
    for (const entry of entries) {
      const expected = this.#entries[entry.index - 1];
      const isNext = entry.index === index + 1;
      if (!isNext) this.problem ??= `entry ${entry.index} came after entry ${index}`;
      if (expected === undefined || !Buffer.from(expected.payload).equals(entry.payload)) {
        this.problem ??= `entry ${entry.index} is not the one that was sent`;
      }
      this.#received.add(entry.index);
      index = entry.index;
    }
  }
}

const createAssembler = (): ChunkAssembler => new ChunkAssembler();

/** Returns a failure message if appended entries retain the large buffers that they arrived in. */
export function checkTailBytes(): string | undefined {
  const server = replica({ term: 1 });
  for (let index = 1; index <= 200; index += 1) {
    const payload = new Uint8Array(8192).subarray(index, index + 300);
    const entries = makeEntries([1], index).map(entry => ({ ...entry, payload }));
    append(server, { now: monotonicMs(0), effects: [], outbox: [] }, entries);
  }
  const { tail, tailBytes } = server.log;
  const buffers = new Set(tail.map(({ payload }) => payload.buffer));
  const heldBytes = [...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0);
  if (heldBytes <= 1.25 * tailBytes) return undefined;
  return `the log tail retains ${heldBytes} bytes but accounts for ${tailBytes}`;
}
