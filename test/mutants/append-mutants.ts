import { inFile, type Mutant, withFocus } from './mutant.ts';

const mutant = withFocus('gateway');
const clientMutant = withFocus('clients');

/** Mutants of the merging and ordering of appends and of added jobs. */
export const appendMutants: readonly Mutant[] = [
  clientMutant(
    'appends: a group is stored without its predecessor',
    inFile('machines/journal/appends.ts', 'isInOrder(draft.get(journalSlot), follows)', 'true'),
  ),
  mutant(
    'appends: a repeated group lets its successors pass its predecessor',
    inFile('machines/journal/appends.ts', 'isInOrder(state, follows) &&', ''),
  ),
  clientMutant(
    'appends: a call passes a waiting one',
    inFile('sdk/client/journal/appends/append-queue.ts', 'blocked.add(stream);', ''),
  ),
  clientMutant(
    'appends: returned calls keep the order of their responses',
    inFile('sdk/client/journal/appends/append-queue.ts', 'this.#hasReturnedCalls = true;', ''),
  ),
  mutant(
    'appends: a group follows one that has no ID',
    inFile('sdk/client/journal/appends/append-queue.ts', ' || last.link.batchId === undefined', ''),
  ),
  clientMutant(
    'appends: a group forgets one of two predecessors',
    inFile('sdk/client/journal/appends/append-queue.ts', ' && !followsOther(newest, lane)', ''),
  ),
  mutant(
    'appends: a call loses its fence in a group',
    inFile(
      'sdk/client/journal/appends/append-group.ts',
      'call => call.guard',
      '() => this.calls[0].guard',
    ),
  ),
  mutant(
    'appends: a cancelled job still appends',
    inFile(
      'machines/jobs/operations/worker-operations.ts',
      'requireHeldJob(draft, id, token);',
      '',
    ),
  ),
  mutant(
    'appends: every call of a group gets the lost fence of one',
    inFile(
      'sdk/client/journal/appends/group-sender.ts',
      "'staleToken' && hasOneFence",
      "'staleToken'",
    ),
  ),
  mutant(
    'appends: a lost fence leaves a retried group in doubt',
    inFile('sdk/client/journal/appends/group-sender.ts', "error.code === 'staleToken'", 'false'),
  ),
  mutant(
    'appends: a stored write is rejected because its retry is unsupported',
    inFile('client/write/command-pipeline.ts', ' && isEmptyResult(result)', ''),
  ),
  mutant(
    'appends: an empty retry passes for the write',
    inFile('client/write/command-pipeline.ts', 'isEmptyResult(result)', 'false'),
  ),
  mutant(
    'appends: a replayed group vouches for its predecessor',
    inFile('sdk/client/journal/appends/group-sender.ts', 'result.batch === link.batchId', 'true'),
  ),
  mutant(
    'appends: a condition fails before its predecessor has arrived',
    inFile('sdk/client/journal/appends/group-sender.ts', "isEarly ? 'overtook' : error", 'error'),
  ),
  mutant(
    'appends: a conflict hides a lost attempt with the same key',
    inFile(
      'sdk/client/journal/appends/group-sender.ts',
      'isInDoubt && idempotencyKey !== undefined',
      'false',
    ),
  ),
  mutant(
    'appends: a gateway merges the appends of two callers',
    inFile(
      'requests/append-merger.ts',
      'this.#newestByToken.get(client.token)',
      'this.#groups.at(-1)',
    ),
  ),
  mutant(
    'appends: a gateway repeats a group with an unknown outcome',
    inFile('common/scheduling/send-merged.ts', "outcome !== 'rejected'", 'false'),
  ),
  clientMutant(
    'boundaries: neighbouring calls become one append',
    inFile(
      'sdk/client/journal/appends/append-group.ts',
      'calls.map(({ json }) => json).join()',
      "calls.map(({ json }) => json).join().replaceAll('],[', ',')",
    ),
  ),
  clientMutant(
    "boundaries: a consumer's batch ends where its read does",
    inFile(
      'sdk/client/consumers/whole-appends.ts',
      'appendEnds.pop();',
      'appendEnds.push(readLimit - 1), appendEnds.sort((a, b) => a - b);',
    ),
  ),
  mutant(
    'boundaries: a call loses its condition in a list',
    inFile('sdk/client/journal/appends/append-group.ts', '!a.isConditional &&', ''),
    inFile(
      'sdk/client/journal/appends/append-group.ts',
      'encodeFields(calls[0])',
      'encodeFields(calls[1])',
    ),
  ),
  mutant(
    'boundaries: calls with different traces share a list',
    inFile('sdk/client/journal/appends/append-group.ts', 'a.trace === b.trace', 'true'),
  ),
  mutant(
    'boundaries: a refused list is repeated with a new idempotency key',
    inFile(
      'sdk/client/journal/appends/group-sender.ts',
      'return send();',
      'return transport.transact(body, { ...attempt, idempotencyKey: undefined }, getOrder(group));',
    ),
  ),
  mutant(
    'boundaries: a consumer splits any append after a failure',
    inFile('sdk/client/consumers/consumer-pages.ts', ' && item.count === 2', ''),
  ),
  mutant(
    'boundaries: a consumer that starts within an append cannot split its rest',
    inFile('sdk/client/consumers/consumer-pages.ts', 'item.count === 2', 'false'),
  ),
  mutant(
    'boundaries: a trim makes the rest of an append indivisible',
    inFile('sdk/client/consumers/read-ahead.ts', 'first <= seq && seq <= last', 'false'),
  ),
  mutant(
    'boundaries: reading ahead joins the rest of a split append',
    inFile('sdk/client/consumers/read-ahead.ts', ' || batch.entries.length > limits.size', ''),
  ),
  mutant(
    'adds: every call of a group gets the rejection of one',
    inFile('common/scheduling/send-merged.ts', 'commonCodes.has(code)', 'true'),
  ),
  mutant(
    'adds: a call overtakes a group that is then rejected',
    inFile('sdk/session/call-merger.ts', 'this.#group !== undefined', 'false'),
  ),
  mutant(
    'adds: a repeated call gets a new time limit',
    inFile(
      'sdk/session/call-merger.ts',
      'startedAtMs + this.#timeoutMs',
      'system.now() + this.#timeoutMs',
    ),
  ),
  mutant(
    'adds: a group has no size limit',
    inFile('sdk/session/call-merger.ts', ' || totalBytes > groupMaxBytes', ''),
  ),
];
