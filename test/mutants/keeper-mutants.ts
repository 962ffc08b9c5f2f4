import { inFile, type Mutant, mutant } from './mutant.ts';

const keeper = 'host/leases/lease-manager.ts';
const checkpointer = 'host/leases/lease-checkpointer.ts';
const table = 'machines/leases/lease-table.ts';
const heap = 'common/collections/deadline-heap.ts';
const raiser = 'host/core/feature-level.ts';
const admission = 'host/core/admission.ts';
const upgrading = 'host/core/upgrading.ts';

/** Leaders that count badly, raise too early, let in what must wait. */
export const keeperMutants: readonly Mutant[] = [
  mutant(
    'leases end at once when the process has stood still',
    inFile(keeper, 'if (this.#hasStoodStill()) this.#beginAnew();\n', ''),
    inFile(keeper, 'this.#hasStoodStill() || !host.checkClock()', '!host.checkClock()'),
  ),
  mutant(
    'leases end at once when the machine has slept',
    inFile(keeper, 'this.#hasStoodStill() || !host.checkClock()', 'this.#hasStoodStill()'),
  ),
  mutant(
    'what the log renews keeps the old deadline',
    inFile(
      keeper,
      'const deadlineMs = now + value.ttlMs;',
      'const deadlineMs = this.#kept.get(lease)?.deadlineMs ?? now + value.ttlMs;',
    ),
  ),
  mutant(
    'whoever keeps a lease alive is told that it lives though its end is proposed',
    inFile(
      keeper,
      'this.#ending.has(lease) ? undefined : this.#kept.get(lease)',
      'this.#kept.get(lease)',
    ),
  ),
  mutant(
    'a lease whose end was not taken is forgotten',
    inFile(
      keeper,
      'if (kept !== undefined && kept.queuedAtMs === undefined) this.#queue(lease, kept);',
      '',
    ),
  ),
  mutant(
    'the end of a lease is proposed once, and never again',
    inFile(keeper, 'this.#sleepUntil(this.#context.host.now() + retryMs);', ''),
  ),
  mutant(
    'deadlines of leases that are gone are kept for ever',
    inFile(
      keeper,
      'if (this.#deadlines.size > 2 * this.#kept.size + heapSlack) this.#sweep();',
      '',
    ),
  ),
  mutant(
    'a sweep takes deadlines of leases that live',
    inFile(
      keeper,
      'if (queuedAtMs !== undefined) this.#deadlines.add',
      'if (lease < 0) this.#deadlines.add',
    ),
    inFile(keeper, 'const [lease, { queuedAtMs }] of', 'const [lease, { queuedAtMs = 0 }] of'),
  ),
  mutant(
    'a new leader counts before it has applied an entry of its own',
    inFile(
      keeper,
      'if (host.view().positionAt(appliedIndex as LogIndex).term !== term) return;',
      'if (host.view().positionAt(appliedIndex as LogIndex).term > term) return;',
    ),
  ),
  mutant(
    'who was deposed goes on ending leases',
    inFile(
      keeper,
      "if (role !== 'leader' || (this.#term !== undefined && this.#term !== term)) {",
      'if (this.#term !== undefined && this.#term !== term) {',
    ),
  ),
  mutant(
    'the earliest deadline is not the first',
    inFile(
      heap,
      'const isRight = b !== undefined && b.atMs < a.atMs;',
      'const isRight = b?.atMs === -1;',
    ),
  ),
  mutant(
    'a deadline that comes first stands where it was added',
    inFile(heap, 'parent.atMs <= deadline.atMs', 'parent.atMs <= Infinity'),
  ),
  mutant(
    'the level is proposed again with each entry',
    inFile(raiser, '    this.#isProposed = true;\n', ''),
  ),
  mutant(
    'a leader whose level was not taken proposes none any more',
    inFile(raiser, '        end();\n        this.#lookLater();\n', ''),
  ),
  mutant(
    'members are looked at once, and not again when they have changed',
    inFile(raiser, '      this.#lookLater();\n      return;', '      return;'),
  ),
  mutant(
    'a leader that replays its log takes the cluster for a new one',
    inFile(raiser, 'isCurrent && isUntouched', 'isUntouched'),
  ),
  mutant(
    'who does not lead raises the level',
    inFile(
      raiser,
      "this.#isProposed || role !== 'leader'",
      "this.#isProposed || role === 'candidate'",
    ),
  ),
  mutant(
    'the level is raised to all that the leader knows',
    inFile(
      raiser,
      'if (level <= applyLoop.state.level) {',
      'if (level > applyLoop.state.level) level = identity.commandLevel;\n    else {',
    ),
    inFile(raiser, 'const level = this.#commonLevel();', 'let level = this.#commonLevel();'),
  ),
  mutant(
    'a command that not all members know is let into the log',
    inFile(admission, 'levelOf(transaction) > level', 'levelOf(transaction) > level + 1'),
  ),
  mutant(
    'what is too new takes the rest of its message along',
    inFile(admission, "join(', ')}`, places };", "join(', ')}`, places: [...items.keys()] };"),
  ),
  mutant(
    'a full room turns away what needs none',
    inFile(
      admission,
      'earlierUse(keys, idempotency.key, idempotency.fingerprint, nowMs) === undefined',
      'earlierUse(keys, idempotency.key, idempotency.fingerprint, nowMs) !== keys',
    ),
  ),
  mutant(
    'whoever is refused is not told that the room is full as long as it must be',
    inFile(
      admission,
      'if (!isFull(keys, nowMs)) return undefined;',
      'if (!isFull(keys, 0)) return undefined;',
    ),
  ),
  mutant(
    'what is old is written to before all can read what is new',
    inFile(
      admission,
      "if (detail !== undefined) return { reason: 'level', detail, places: [...items.keys()] };",
      '',
    ),
    inFile(admission, 'const detail = upgradeSentence(context);', 'upgradeSentence(context);'),
  ),
  mutant(
    'what is old is read as if it were empty',
    inFile('host/queries.ts', 'if (notYet !== undefined) {', "if (notYet === '') {"),
    inFile('host/queries.ts', 'throw new Upgrading(notYet);', 'throw new Upgrading();'),
  ),
  mutant(
    'a leader lets time pass in an old state',
    inFile('host/expiry.ts', "role === 'leader' && isNew ?", "role === 'leader' || isNew ?"),
  ),
  mutant(
    'an old log is taken for one of today because it begins with no command',
    inFile(
      upgrading,
      "if (entry.kind === 'command') return isOldCommand(entry.payload);",
      'return isOldCommand(entry.payload);',
    ),
  ),
  mutant(
    'old objects that no archive holds are not looked for',
    inFile(upgrading, '  places.finish();\n', ''),
  ),
  mutant(
    'lease checkpoint: a keep-alive is confirmed before it is replicated',
    inFile(checkpointer, 'if (marginMs <= 0) awaited.add(batch);', ''),
  ),
  mutant(
    'lease checkpoint: a keep-alive is confirmed although its entry was lost',
    inFile('host/queries.ts', '!(await replicated)', '(await replicated) === undefined'),
  ),
  mutant(
    'lease checkpoint: keep-alives are never replicated',
    inFile(
      checkpointer,
      'if (marginMs >= keepAliveMarginMs / 2) continue;',
      'if (ttlMs > 0) continue;',
    ),
  ),
  mutant(
    'lease checkpoint: log time is trusted before the first command of the term',
    inFile(checkpointer, 'this.#isClockRunning ? logTimeNow', 'this.#isEnabled ? logTimeNow'),
  ),
  mutant(
    'lease checkpoint: proposed below the feature level',
    inFile(checkpointer, 'level >= checkpointLevel', 'level >= 1'),
  ),
  mutant(
    'lease checkpoint: deadlines are stored below the feature level',
    inFile(table, 'firstCheckpointMs === undefined ? deadlines : ', ''),
  ),
  mutant(
    'lease checkpoint: a renewal undoes a later keep-alive',
    inFile(table, 'known.ttlMs ? 0 : previousMs', 'known.ttlMs ? 0 : 0'),
  ),
  mutant(
    'lease checkpoint: deadlines of ended leases remain',
    inFile(table, 'deadlines.withoutAll(sortedKeys)', 'deadlines'),
  ),
  mutant(
    'lease checkpoint: a new leader restarts every TTL',
    inFile(keeper, 'now - elapsedMs', 'now'),
  ),
  mutant(
    'lease checkpoint: holders get no time to renew after a stall',
    inFile(keeper, 'this.#graceMs = stallGraceMs;', ''),
  ),
];
