import { inFile, type Mutant, withFocus } from './mutant.ts';

const budget = 'common/memory/buffer-budget.ts';

const bufferMutant = (name: string, ...edit: Parameters<typeof inFile>): Mutant =>
  withFocus('limits')(`buffers: ${name}`, inFile(...edit));

/** Faults that make a healthy client pay for the memory of a stalled one. */
export const bufferMutants: readonly Mutant[] = [
  bufferMutant(
    'the most recently stalled holder is evicted first',
    budget,
    'a.idleSweeps - b.idleSweeps',
    'b.idleSweeps - a.idleSweeps',
  ),
  bufferMutant(
    'a holder is evicted before it has stalled',
    budget,
    'holder.idleSweeps > idleSweepsMax',
    'holder.idleSweeps > 0',
  ),
  bufferMutant(
    'a holder that has resumed is evicted',
    budget,
    'if (this.#isStalled(holder)) return holder;',
    'if (!holder.isClosed) return holder;',
  ),
  bufferMutant(
    'a holder that the server is working for is evicted',
    budget,
    "!isCounted || holder.state === 'busy'",
    '!isCounted',
  ),
  bufferMutant(
    "progress in the kernel's send queue is ignored",
    budget,
    'isCongested && holder.sendQueueBytes !== previousBytes',
    'isCongested && previousBytes === undefined',
  ),
  bufferMutant(
    'a holder is evicted before its send queue was read',
    budget,
    'sendQueues === undefined ? [] : [...this.#awaitingClient]',
    '[...this.#awaitingClient]',
  ),
  bufferMutant(
    'a completed write does not count as progress',
    'common/memory/outbox.ts',
    "      this.#holder.setState('awaitsClient');\n",
    '',
  ),
  bufferMutant(
    'a call is limited by its own size',
    budget,
    'if (this.#usedBytes - ownBytes < maxBytes) return true;',
    'if (this.#usedBytes < maxBytes) return true;',
  ),
  bufferMutant(
    'partial uploads wait for each other',
    budget,
    'this.#makeRoom(lane, 0, lane.waitingBytes)',
    'this.#makeRoom(lane, 0, 0)',
  ),
];
