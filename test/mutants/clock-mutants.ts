import { inFile, type Mutant, machineMutant, mutant } from './mutant.ts';

const timestamps = 'consensus/replication/timestamps.ts';
const timekeeper = 'host/time/timekeeper.ts';
const scheduleSteps = 'machines/schedules/clock-step.ts';
const stallExtensions = 'host/leases/stall-extensions.ts';
const expiry = 'host/expiry.ts';
const idempotency = 'machines/runtime/retries/idempotency-keys.ts';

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
    inFile('machines/runtime/apply/log-clock.ts', 'term === clock.term ?', 'clock.term > 0 ?'),
  ),
  mutant(
    'dates ignore a step of the leader’s wall clock',
    inFile(
      timekeeper,
      'if (this.#isProposalInFlight || !this.isStepPending) return;',
      "if (host.view().role === 'leader') return;",
    ),
  ),
  mutant(
    'a step of the wall clock counts as log time',
    inFile(
      'machines/runtime/replicated-state.ts',
      'advanceClock(state.clock, entry, stepMs)',
      'advanceClock(state.clock, entry)',
    ),
  ),
  mutant(
    'the leader’s log time includes a clock step that is not applied yet',
    inFile('host/core/log-time.ts', 'stamp(host.now(), appliedIndex)', 'stamp(host.now())'),
  ),
  mutant(
    'a cron schedule fires again after a step back of the clock',
    inFile(scheduleSteps, 'Math.max(wallMs, ...runs.map(({ slotMs }) => slotMs))', 'wallMs'),
  ),
  mutant(
    'a cron schedule fires in a burst after a step forward of the clock',
    inFile('host/jobs/scheduler.ts', 'mergeSteppedOver(runTimesMs, clockSteps)', 'runTimesMs'),
  ),
  mutant(
    'a schedule fires before a step of the clock is in the log',
    inFile('host/jobs/scheduler.ts', '() => clockSteps.isStepPending', '() => false'),
  ),
  mutant(
    'every stall restarts the leases',
    inFile(
      stallExtensions,
      'Math.min(shiftedMs, recoveredAtMs(stall), stall.endMs + ttlMs)',
      'stall.endMs + ttlMs',
    ),
  ),
  mutant(
    'every stall grants a lease the renewal grace again',
    inFile(stallExtensions, 'lease.hasUsedGrace ? 0 : stall.endMs', 'stall.endMs'),
  ),
  mutant(
    'job leases and node leases run out during a stall',
    inFile(timekeeper, "this.#context.host.dispatch({ type: 'pauseTimestamps', durationMs });", ''),
  ),
  mutant(
    'a job renewal that waited behind a stall expires its own lease',
    inFile(timekeeper, 'requests.onProposing(() => this.#stalls.check()),', ''),
  ),
  mutant(
    'every long stall restarts the node leases',
    inFile('host/services/node-monitor.ts', 'if (instances.size > 0) return false;', ''),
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
      'machines/contract/idempotency-table.ts',
      '      slots[vacantSlot] = nextAddress;\n      vacantSlot = slot;\n',
      '',
    ),
  ),
];
