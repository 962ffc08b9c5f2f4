import { inFile, leaseMutant, type Mutant, mutant } from './mutant.ts';

const readBarrier = 'host/core/read-barrier.ts';
const loop = 'host/core/apply-loop.ts';
const watch = 'host/core/machine-watch.ts';
const runner = 'host/core/effect-runner.ts';

/** Mutants of the host: read barriers, the apply loop, effects, snapshots and watches. */
export const hostMutants: readonly Mutant[] = [
  mutant(
    'a quorum read does not wait for its read index to be applied',
    inFile(
      readBarrier,
      'this.#whenCurrent(options, result.index, ',
      'this.#whenCurrent(options, 0, ',
    ),
  ),
  leaseMutant(
    'a lease read does not wait for its read index to be applied',
    inFile(
      readBarrier,
      'this.#whenCurrent(options, leaseRead.index, ',
      'this.#whenCurrent(options, 0, ',
    ),
  ),
  mutant(
    'a bounded read does not wait for its read index to be applied',
    inFile(readBarrier, 'this.#whenApplied(horizon.upTo.index, ', 'this.#whenApplied(0, '),
  ),
  mutant(
    'a bounded read waits longer than its staleness bound',
    inFile(
      readBarrier,
      'applyLoop.state.appliedIndex, onWaitEnded, timeoutMs);',
      'applyLoop.state.appliedIndex, onWaitEnded);',
    ),
  ),
  mutant(
    'a bounded read does not recheck staleness before responding',
    inFile(readBarrier, 'if (staleMs > maxStalenessMs) {', 'if (staleMs < 0) {'),
  ),
  mutant(
    'a leader guarantees freshness before committing an entry in its term',
    inFile(
      'consensus/reads/bounded-staleness.ts',
      'leadership.confirmedRound === 0 || commit.term !== term',
      'leadership.confirmedRound === 0 || commit.term > term',
    ),
  ),
  mutant(
    'staleness is measured from the heartbeat reply instead of the request',
    inFile(
      'consensus/step.ts',
      'updateFreshnessBound(replica, body)',
      'updateFreshnessBound(replica, { ...body, probeMs: context.now })',
    ),
  ),
  mutant(
    'entries committed during apply wait for the next commit',
    inFile(
      loop,
      'while (this.state.appliedIndex < this.#targetIndex && !this.#isStopped) {',
      'for (const end = this.#targetIndex; this.state.appliedIndex < end && !this.#isStopped; ) {',
    ),
  ),
  mutant(
    'the host persists a vote only after sending it',
    inFile(
      runner,
      'return persist(() => metadata.persistVote(effect.term, effect.vote));',
      'return void Promise.resolve().then(() => metadata.persistVote(effect.term, effect.vote));',
    ),
  ),
  mutant(
    'a configuration is not persisted',
    inFile(runner, 'persist(() => metadata.persistConfig(effect.config));', ''),
  ),
  mutant(
    'a snapshot includes state newer than its position',
    inFile(
      'host/core/snapshotter.ts',
      'captureState(state)',
      '(function* () { yield* captureState(state); })()',
    ),
  ),
  mutant(
    'the log is compacted before its journal entries are archived',
    inFile(
      'host/journal/compactor.ts',
      'await archive.add(isUnread() ? this.#removeTrimmed(batches) : batches, index);',
      '',
    ),
  ),
  mutant(
    'a fetched snapshot replaces the log but not the state',
    inFile('host/core/snapshot-installer.ts', 'this.#options.install(fetchedSnapshot.state);', ''),
  ),
  mutant(
    'a watch skips changes that do not fit in one message',
    inFile(
      watch,
      'this.#cursor = batch.through;',
      'this.#cursor = getWatchCursor(this.#state.states, this.#watchName);',
    ),
  ),
  mutant(
    'a watch resumed on another server starts at the current revision',
    inFile(watch, 'watch.after ?? getWatchCursor', 'getWatchCursor'),
  ),
  mutant(
    'a slow watcher loses changes when its backlog is full',
    inFile(
      watch,
      'this.#watcher.waitingBytes > backlogMaxBytes) return;',
      'this.#watcher.waitingBytes > backlogMaxBytes) {\n        this.#cursor = getWatchCursor(this.#state.states, this.#watchName);\n        return;\n      }',
    ),
  ),
  mutant(
    'journal sequence numbers advance per batch instead of per entry',
    inFile(
      'host/journal/journal-reader.ts',
      'nextSeq = batch.firstSeq + batch.count;',
      'nextSeq = batch.firstSeq + 1;',
    ),
  ),
];
