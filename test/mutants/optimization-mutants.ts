import { inFile, type Mutant, mutant, withFocus } from './mutant.ts';

const transactions = 'machines/runtime/apply/apply-transactions.ts';
const gatewayMutant = withFocus('gateway');
const machineMutant = withFocus('machines');

const segment = 'storage/log/segment.ts';
const wireFact = 'transport/wire/fact.ts';

/** Mutants of performance optimizations: batching, caching and fast paths. */
export const optimizationMutants: readonly Mutant[] = [
  gatewayMutant(
    'an ack is matched to the wrong put',
    inFile('client/write/command-pipeline.ts', '#inFlight.get(ack.sequence)', '#inFlight.all()[0]'),
  ),
  gatewayMutant(
    'a connecting client waits for a replaced leader',
    inFile('client/write/connect-attempts.ts', 'detector.watchForSuccessor(server);', ''),
  ),
  gatewayMutant(
    'each new put resets the timeout for an unresponsive leader',
    inFile(
      'client/write/stall-detector.ts',
      'this.#progressTimer?.refresh();',
      'this.#progressTimer?.refresh(); this.#responseTimer?.refresh();',
    ),
  ),
  gatewayMutant(
    'one rejected batch fails all batches in flight',
    inFile(
      'client/write/in-flight.ts',
      'attempt?.requestId === requestId',
      'attempt !== undefined',
    ),
  ),
  machineMutant(
    'only the first request of a retried batch is deduplicated',
    inFile(
      transactions,
      'if (priorResult !== undefined)',
      'if (priorResult !== undefined && itemIndex === 0)',
    ),
  ),
  machineMutant(
    'a batch is partially applied but fully acknowledged',
    inFile(
      transactions,
      '  commitDraft(state, draft);\n  return recordResult',
      '  if (draft.at.item === 0) commitDraft(state, draft);\n  return recordResult',
    ),
  ),
  machineMutant(
    'cached session results are lost when their map is copied',
    inFile('common/collections/copy-map.ts', 'new Map(map)', 'new Map()'),
  ),
  mutant(
    'encoded gossip facts are cached per server and become stale',
    inFile(wireFact, 'encodedFacts = new WeakMap<Fact, Buffer>()', 'encodedFacts = new Map()'),
    inFile(wireFact, 'encodedFacts.get(fact)', 'encodedFacts.get(fact.owner)'),
    inFile(
      wireFact,
      'encodedFacts.set(fact, bytes);\n  return bytes',
      'encodedFacts.set(fact.owner, bytes);\n  return bytes',
    ),
  ),
  mutant(
    'a read is served although the leader lease expired during it',
    inFile('host/core/read-barrier.ts', 'if (remainingMs <= 0) {', 'if (false) {'),
  ),
  mutant(
    'a write-through append is not synced',
    inFile(segment, 'file.writeThrough(', 'file.write('),
  ),
  mutant(
    'write-through is used although earlier writes are not synced',
    inFile(segment, 'segment.isSynced && isPreallocated', 'isPreallocated'),
  ),
  mutant(
    'a write-through append that fails on a full disk counts as durable',
    inFile(
      segment,
      'if (isOutOfSpace(error)) return false;',
      'if (isOutOfSpace(error)) return true;',
    ),
  ),
  mutant(
    'entries loaded at startup are overwritten when the next segment is read',
    inFile('storage/log/read-log-files.ts', '    this.tail.copyFrom(firstIndex);\n', ''),
  ),
];
