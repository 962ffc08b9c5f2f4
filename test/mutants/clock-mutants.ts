import { inFile, type Mutant, machineMutant, mutant } from './mutant.ts';

const timestamps = 'consensus/replication/timestamps.ts';
const expiry = 'host/expiry.ts';
const idempotency = 'machines/runtime/idempotency-keys.ts';

/** Mutants of entry timestamps, the log clock and time-based expiry. */
export const clockMutants: readonly Mutant[] = [
  machineMutant(
    'a leader with a lagging clock repeats the last timestamp in its log',
    inFile(
      timestamps,
      'assignTimestamp({ leadership }: Replica',
      'assignTimestamp({ leadership, log }: Replica',
    ),
    inFile(
      timestamps,
      'return computeTimestamp(leadership.timestampOrigin, now);',
      'return Math.max(wallMs, log.tail.at(-1)?.wallMs ?? 0) as WallMs;',
    ),
  ),
  machineMutant(
    'entry timestamps follow wall-clock jumps within a term',
    inFile(
      timestamps,
      'return computeTimestamp(leadership.timestampOrigin, now);',
      'return wallMs;',
    ),
  ),
  machineMutant(
    'the log clock compares timestamps from different leaders',
    inFile('machines/runtime/log-clock.ts', 'term === clock.term ?', 'clock.term > 0 ?'),
  ),
  mutant(
    'log time does not advance without client writes',
    inFile(
      expiry,
      'if (delayMs <= 0) this.#proposeTick();',
      'if (delayMs === 0.5) this.#proposeTick();',
    ),
  ),
  mutant(
    'a leader proposes only one clock tick',
    inFile(
      expiry,
      'requests.appliedAt(result.position, () => {\n          this.#isProposalInFlight = false;\n',
      'requests.appliedAt(result.position, () => {\n',
    ),
  ),
  machineMutant(
    'a full idempotency table evicts keys before their guaranteed lifetime',
    inFile(
      idempotency,
      'if (!isOverLimit || ageMs < limits.retentionMinMs) return;',
      'if (!isOverLimit) return;',
    ),
  ),
  machineMutant(
    'an expired idempotency key still returns its cached result',
    inFile(idempotency, ' && nowMs - record.atMs < limits.lifetimeMs ?', ' ?'),
  ),
  machineMutant(
    'deleting an idempotency key breaks lookups of colliding keys',
    inFile(
      'machines/runtime/idempotency-table.ts',
      '      slots[vacantSlot] = nextAddress;\n      vacantSlot = slot;\n',
      '',
    ),
  ),
];
