import { inFile, type Mutant, withFocus } from './mutant.ts';

const etcdMutant = withFocus('etcd');
const txn = 'machines/etcd/txn.ts';
const leases = 'machines/etcd/leases.ts';
const importer = 'machines/etcd/import.ts';
const queues = 'etcd/services/concurrency/wait-queues.ts';
const machine = 'machines/etcd/machine.ts';

/** Mutants of the etcd state machine and port. */
export const etcdMutants: readonly Mutant[] = [
  etcdMutant(
    'etcd: a nested transaction runs in a branch that was not taken',
    inFile(txn, ' || !branches.has(step.branch)) continue;', ') continue;'),
  ),
  etcdMutant(
    'etcd: a range in a transaction reads the past from an unfinished history',
    inFile(txn, 'isPast ? draft.before(keysSlot) : draft.get(keysSlot)', 'draft.get(keysSlot)'),
  ),
  etcdMutant(
    'etcd: a range reads a revision before the compacted one',
    inFile('machines/etcd/state.ts', 'getEtcdState(states).compacted ?? 0', '0'),
  ),
  etcdMutant(
    'etcd: compaction drops the events of its own revision',
    inFile(machine, 'keys, revision - 1)', 'keys, revision)'),
  ),
  etcdMutant(
    'etcd: a compaction can be repeated',
    inFile(machine, 'revision > compacted', 'revision >= compacted'),
  ),
  etcdMutant(
    'etcd: publishing shifts the revision of a write in the same transaction',
    inFile(machine, 'currentRevision(draft) > 0 || ', ''),
  ),
  etcdMutant(
    'etcd: a value comparison holds for an absent key',
    inFile(
      'machines/etcd/compare.ts',
      'record !== undefined && compare(record.value,',
      "compare(record?.value ?? '',",
    ),
  ),
  etcdMutant(
    'etcd: a range includes the keys that store locks',
    inFile('machines/etcd/steps.ts', 'start < firstUserKey ? firstUserKey : start', 'start'),
  ),
  etcdMutant(
    'etcd: a generated lease ID collides with a chosen one',
    inFile('machines/leases/lease-table.ts', 'while (isChosenId(', 'while (false && isChosenId('),
  ),
  etcdMutant(
    'etcd: a lease with a chosen ID is also known by its number',
    inFile(leases, ' && findAlias(aliases, lease) === undefined', ''),
  ),
  etcdMutant(
    'etcd: the history loses the chosen ID of an ended lease',
    inFile(leases, 'currentRevision(draft) === alias.grantedAfter', 'currentRevision(draft) >= 0'),
  ),
  etcdMutant(
    'etcd: a restore drops the chosen lease IDs',
    inFile('machines/leases/machine.ts', 'aliases: restoreAliases(aliases),', ''),
  ),
  etcdMutant(
    'etcd import: the store stays below the revision of the source',
    inFile(
      importer,
      'Math.max(sourceRevision, newestRevision(state) + 1)',
      'newestRevision(state) + 1',
    ),
  ),
  etcdMutant(
    'etcd import: a watcher at the newest revision misses the keys',
    inFile(importer, 'newestRevision(state) + 1', 'newestRevision(state)'),
  ),
  etcdMutant(
    'etcd import: a key can be newer than the store',
    inFile(importer, ' && modRevision <= sourceRevision', ''),
  ),
  etcdMutant(
    'etcd import: it shares a transaction with other writes',
    inFile(importer, "proposedBy: 'clientAlone'", "proposedBy: 'client'"),
  ),
  etcdMutant(
    'etcd import: a grant on one prefix can compact all keys',
    inFile(importer, "needs.keyPrefix('write', '')", "needs.someKeyOrLock('write')"),
  ),
  etcdMutant(
    'etcd lease numbers: they change below their feature level',
    inFile(
      'machines/etcd/lease-base.ts',
      'draft.level < featureLevels.largeLeaseIds',
      'featureLevels.largeLeaseIds < 0',
    ),
  ),
  etcdMutant(
    'etcd lease numbers: a later base replaces the first',
    inFile('machines/etcd/lease-base.ts', '  draft.set(etcdSlot, { ...state, leaseBase });\n', ''),
  ),
  etcdMutant(
    'etcd lock: a call does not wait for the holder',
    inFile(
      'etcd/services/concurrency/queue.ts',
      'createRevision >= revision ||',
      'createRevision >= revision - 1 ||',
    ),
  ),
  etcdMutant(
    'etcd lock: a waiter whose key is gone gets the lock',
    inFile(queues, 'keys.keys.get(put.key)?.createRevision !== revision', 'put.key.length === 0'),
  ),
  etcdMutant(
    'etcd lock: a cancelled call deletes the key that another call shares',
    inFile(queues, 'if (claim.callCount === 1) await', 'await'),
  ),
  etcdMutant(
    'etcd lock: a resignation deletes a later key of the same lease',
    inFile(
      'etcd/services/concurrency/election.ts',
      'ifCreatedAt(toNumber(rev), toDelete(key))',
      '[toDelete(key)]',
    ),
  ),
  etcdMutant(
    'etcd: a granted lease has no owner',
    inFile('machines/runtime/access/access-hooks.ts', " || result.op === 'etcd.grant'", ''),
  ),
  etcdMutant(
    "etcd: a put can attach another user's lease",
    inFile(txn, 'withLease(write, resolveLease(states, lease))', 'write'),
  ),
  etcdMutant(
    'etcd: a read joins a barrier that has already begun',
    inFile(
      'common/platform/share-runs.ts',
      'next = undefined;\n      return run(...values);',
      'return run(...values).finally(() => { next = undefined; });',
    ),
  ),
  etcdMutant(
    'etcd: a progress response overtakes events',
    inFile(
      'etcd/services/watch-stream.ts',
      '    else this.#sendProgress(revision);',
      '    this.#sendProgress(revision);',
    ),
  ),
  etcdMutant(
    'etcd: a transaction may write a key twice',
    inFile(
      'etcd/services/parse-txn.ts',
      "  if (parser.hasConflict) throw etcdError('duplicateKey');\n",
      '',
    ),
  ),
  etcdMutant(
    'etcd: a web page can write through the JSON routes',
    inFile('etcd/port/json.ts', '    rejectBrowsers(request, allowedHosts);\n', ''),
  ),
  etcdMutant(
    'etcd: a secured member serves its metrics without credentials',
    inFile('etcd/port/monitoring.ts', '    await caller.admit(monitorRule);\n', ''),
  ),
  etcdMutant(
    'etcd: any client can vouch for a certificate',
    inFile('server/access/rpc-caller.ts', "sender.principal?.kind === 'server' && ", ''),
  ),
  etcdMutant(
    'etcd: a follower serves linearizable reads without a barrier',
    inFile('etcd/services/kv.ts', '!isSerializable || rangeOptions.length === 0', 'false'),
  ),
  etcdMutant(
    'etcd catch-up: a restarted member serves while it replays its log',
    inFile('etcd/core/member.ts', 'appliedIndex >= this.#readyIndex', 'appliedIndex >= 0'),
  ),
  etcdMutant(
    'etcd catch-up: a member trusts a log that has lost entries',
    inFile('etcd/core/member.ts', ' || context.isRecovering()', ''),
  ),
  etcdMutant(
    'etcd catch-up: a compaction cancels a watcher that is up to date',
    inFile('etcd/services/watch-hub.ts', 'this.#scan(before);', ''),
  ),
];
