import { append } from '../../src/consensus/replication/append.ts';
import type { Entry, Message, PullBatch } from '../../src/consensus/state/types.ts';
import { Random } from '../../src/simulation/core/random.ts';
import type { PullEntriesReply } from '../../src/transport/generated/gossipraft/PullEntriesReply.ts';
import type { MessageStream } from '../../src/transport/grpc/counted-writer.ts';
import { PullAnswers } from '../../src/transport/peer/pull-replies.ts';
import { Assembly, pieceMaxBytes, wholeMaxBytes } from '../../src/transport/wire/chunks.ts';
import { readPullReply } from '../../src/transport/wire/messages.ts';
import { MalformedMessage } from '../../src/transport/wire/validate.ts';
import { at, entriesOf, fact, messageOf, moment, replica } from '../consensus/fixtures.ts';

/*
 * Checks that the transport delivers only intact entries at the right positions, using random pull
 * streams with lost and duplicated messages and a restart midway. Also checks that the log tail
 * retains about as much memory as it accounts for.
 */

const entryCount = 6;
const batchesPerStream = 3;

/** A fake stream that buffers messages until the test reads them. */
class Wire implements MessageStream<PullEntriesReply> {
  readonly writableEnded = false;
  readonly #underWay: { readonly message: PullEntriesReply; readonly taken: () => void }[] = [];

  write(message: PullEntriesReply, taken: () => void): void {
    this.#underWay.push({ message, taken });
  }

  next(): PullEntriesReply | undefined {
    const first = this.#underWay.shift();
    first?.taken();
    return first?.message;
  }
}

const sizes = [0, 100, 20_000, pieceMaxBytes, pieceMaxBytes + 1, 700_000] as const;

function randomEntries(random: Random): Entry[] {
  return entriesOf(Array.from({ length: entryCount }, () => 1)).map((entry, place) => ({
    ...entry,
    payload: new Uint8Array(random.pick(sizes)).fill(16 * place + random.below(16)),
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

const { envelope } = messageOf({ type: 'updatePosition', isOneWay: false }, [fact('n1')]);

function pullOnce(random: Random): string | undefined {
  const entries = randomEntries(random);
  const puller = new Puller(entries);
  const wire = new Wire();
  const answers = new PullAnswers(wire);
  const loss = random.pick([0, 0.1, 0.4] as const);
  /** How often to deliver a message: 0 if it is lost, 2 if it is duplicated, otherwise 1. */
  const copies = (): number => (random.chance(loss) ? 2 * random.below(2) : 1);
  sendAll(answers, 1, entries);
  for (const reply of taken(wire, random.below(4))) puller.hear(reply, copies());
  sendAll(answers, 2, entries);
  let staleBytes = 0;
  for (const reply of taken(wire, Number.POSITIVE_INFINITY)) {
    if (reply.batch?.pullId === 1) staleBytes += bytesOf(reply);
    puller.hear(reply, copies());
  }
  if (staleBytes > 3 * pieceMaxBytes) return `received ${staleBytes} bytes of an abandoned stream`;
  return puller.problem ?? (loss > 0 ? undefined : puller.missing());
}

function* taken(wire: Wire, count: number): Generator<PullEntriesReply> {
  for (let place = 0; place < count; place += 1) {
    const reply = wire.next();
    if (reply === undefined) return;
    yield reply;
  }
}

const bytesOf = ({ batch }: PullEntriesReply): number =>
  (batch?.entries ?? []).reduce((sum, { payload }) => sum + (payload?.length ?? 0), 0);

function sendAll(answers: PullAnswers, pullId: number, entries: readonly Entry[]): void {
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
    answers.send(envelope as Message['envelope'], batch);
  }
}

/** Decodes pull replies as a server does and compares the entries with the source's. */
class Puller {
  readonly #entries: readonly Entry[];
  readonly #got = new Set<number>();
  #assembly = newAssembly();
  problem: string | undefined;

  constructor(entries: readonly Entry[]) {
    this.#entries = entries;
  }

  hear({ batch }: PullEntriesReply, copies: number): void {
    for (let copy = 0; copy < copies; copy += 1) this.#hearOnce(batch);
  }

  #hearOnce(batch: PullEntriesReply['batch']): void {
    const wire = { reply: 'batch', batch: { ...batch, piece: batch?.piece ?? null } };
    try {
      const body = readPullReply(wire as never, this.#assembly);
      if (body.type === 'pullBatch') this.#take(body);
    } catch (error) {
      if (!(error instanceof MalformedMessage)) throw error;
      // A real link would reconnect here.
      this.#assembly = newAssembly();
    }
  }

  missing(): string | undefined {
    const [first] = this.#entries.filter(({ index }) => !this.#got.has(index));
    return first === undefined ? undefined : `entry ${first.index} was not received`;
  }

  #take({ prev, entries }: PullBatch): void {
    let { index } = prev;
    for (const entry of entries) {
      const own = this.#entries[entry.index - 1];
      const isNext = entry.index === index + 1;
      if (!isNext) this.problem ??= `entry ${entry.index} came after entry ${index}`;
      if (own === undefined || !Buffer.from(own.payload).equals(entry.payload)) {
        this.problem ??= `entry ${entry.index} is not the one that was sent`;
      }
      this.#got.add(entry.index);
      index = entry.index;
    }
  }
}

const newAssembly = (): Assembly => new Assembly({ usedBytes: 0, maxBytes: wholeMaxBytes });

/** Returns a failure message if appended entries retain the large buffers that they arrived in. */
export function checkTailBytes(): string | undefined {
  const server = replica({ term: 1 });
  for (let index = 1; index <= 200; index += 1) {
    const payload = new Uint8Array(8192).subarray(index, index + 300);
    const entries = entriesOf([1], index).map(entry => ({ ...entry, payload }));
    append(server, { now: moment(0), effects: [], outbox: [] }, entries);
  }
  const { tail, tailBytes } = server.log;
  const buffers = new Set(tail.map(({ payload }) => payload.buffer));
  const heldBytes = [...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0);
  if (heldBytes <= 1.25 * tailBytes) return undefined;
  return `the log tail retains ${heldBytes} bytes but accounts for ${tailBytes}`;
}
