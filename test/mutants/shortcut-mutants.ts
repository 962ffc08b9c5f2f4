import { aimedAt, inFile, type Mutant, mutant } from './mutant.ts';

const gatewayMutant = aimedAt('gateway');
const machineMutant = aimedAt('machines');

const frame = 'machines/runtime/replicated-state.ts';
const segment = 'storage/log/segment.ts';
const wireFact = 'transport/wire/fact.ts';

/** Bugs in what is there for speed alone: shared messages and entries, caches, skipped work. */
export const shortcutMutants: readonly Mutant[] = [
  gatewayMutant(
    'a put is acknowledged by the answer to another message',
    inFile(
      'client/write/command-pipeline.ts',
      '#outstanding.get(ack.sequence)',
      '#outstanding.all()[0]',
    ),
  ),
  gatewayMutant(
    'each new put gives a silent leader more time',
    inFile(
      'client/write/stall-detector.ts',
      'this.#standstill?.refresh();',
      'this.#standstill?.refresh(); this.#silence?.refresh();',
    ),
  ),
  gatewayMutant(
    'the refusal of one message rejects all that are under way',
    inFile('client/write/in-flight.ts', 'flight?.requestId === requestId', 'flight !== undefined'),
  ),
  machineMutant(
    'a shared entry that comes again is applied again, but for its first request',
    inFile(frame, 'if (earlier !== undefined)', 'if (earlier !== undefined && place === 0)'),
  ),
  machineMutant(
    'a shared entry is applied in part, and acknowledged whole',
    inFile(
      frame,
      '  keep(state, draft);\n  if (idempotency',
      '  if (draft.at.item === 0) keep(state, draft);\n  if (idempotency',
    ),
  ),
  machineMutant(
    'answers that a client may still need are lost when their map is renewed',
    inFile('common/collections/copy-map.ts', 'new Map(map)', 'new Map()'),
  ),
  mutant(
    'the bytes of a fact are kept by its owner, and go stale',
    inFile(wireFact, 'new WeakMap<Fact, Buffer>()', 'new Map()'),
    inFile(wireFact, 'written.get(fact)', 'written.get(fact.owner)'),
    inFile(
      wireFact,
      'written.set(fact, bytes);\n  return bytes',
      'written.set(fact.owner, bytes);\n  return bytes',
    ),
  ),
  mutant(
    'a read is answered although its lease has ended meanwhile',
    inFile('host/core/read-barrier.ts', 'if (leftMs <= 0) {', 'if (false) {'),
  ),
  mutant(
    'what is to be written through is only written',
    inFile(segment, 'file.writeThrough(', 'file.write('),
  ),
  mutant(
    'entries are written through behind a mark that is not on the disk',
    inFile(segment, 'segment.isSynced && isFilled', 'isFilled'),
  ),
  mutant(
    'what found no room when it was written through counts as durable',
    inFile(
      segment,
      'if (isOutOfRoom(error)) return false;',
      'if (isOutOfRoom(error)) return true;',
    ),
  ),
  mutant(
    'entries that were read at a start are overwritten by the next file',
    inFile('storage/log/read-log-files.ts', '    this.tail.copyFrom(firstIndex);\n', ''),
  ),
];
