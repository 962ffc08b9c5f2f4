import { inFile, type Mutant, machineMutant, mutant } from './mutant.ts';

const check = 'machines/runtime/quota/quota-check.ts';
const state = 'machines/runtime/replicated-state.ts';
const budgets = 'host/core/member-budgets.ts';
const manager = 'host/core/quota-manager.ts';

/** Faults in the accounting, enforcement and selection of the memory quota. */
export const quotaMutants: readonly Mutant[] = [
  machineMutant(
    'quota: writes that do not grow the state are rejected',
    inFile(check, 'afterBytes <= beforeBytes', 'afterBytes < beforeBytes'),
  ),
  machineMutant(
    'quota: one exempt operation exempts its whole transaction',
    inFile(check, '.some(exceedsQuota)', '.every(exceedsQuota)'),
  ),
  machineMutant(
    'quota: job results are unlimited',
    inFile('machines/jobs/quota-rules.ts', 'outputBytes > smallOutputMaxBytes', 'outputBytes < 0'),
  ),
  machineMutant(
    'quota: schedules are not checked',
    inFile(state, 'toApplyPoint(state, entry, 0), transaction)', 'toApplyPoint(state, entry, 0))'),
  ),
  machineMutant(
    'quota: snapshots lose the quota',
    inFile(
      'machines/runtime/encoding/snapshot-records.ts',
      'quota: state.quotaBytes',
      'quota: undefined',
    ),
  ),
  machineMutant(
    'quota: deleted keys still count',
    inFile('machines/kv/change.ts', 'sumKeyBytes(removedEntries)', 'sumKeyBytes([])'),
  ),
  machineMutant(
    'quota: the estimate depends on the height of a radix tree',
    inFile(
      'common/collections/radix-map.ts',
      'if (key >= (keysPerSlotByHeight[height] ?? 1))',
      'if (key + height > 0)',
    ),
  ),
  mutant(
    'quota: the leader ignores members whose budget is unknown',
    inFile(budgets, 'budgetBytes || currentBytes', 'budgetBytes || Infinity'),
  ),
  mutant(
    'quota: one small member lowers it below the usage',
    inFile(budgets, 'bytes >= currentBytes || isHarmlessQuota(state, bytes)', 'bytes > 0'),
  ),
  mutant(
    'quota: one small member discards history',
    inFile(budgets, "history.bytes <= quotaShareBytes(lowered, 'history') &&", ''),
  ),
  mutant(
    'quota: it exceeds the budgets of a majority of the voters',
    inFile(budgets, 'Math.min(majorityBytes ?? currentBytes, ', 'Math.min('),
  ),
  mutant(
    'quota: it rises above the budget of the member that has filled it',
    inFile(budgets, 'bytes >= currentBytes || ', 'bytes > currentBytes || '),
  ),
  mutant(
    'quota: a non-voter that is down limits it',
    inFile(manager, 'if (!isVoter && ageMs > silenceMs) return [];', ''),
  ),
  mutant(
    'quota: a server joins with a budget below the usage',
    inFile('consensus/membership/admission.ts', 'hasEnoughMemory(replica, fact);', 'true;'),
  ),
  mutant(
    'quota: a forced addition exempts the server for good',
    inFile(
      'consensus/membership/reconfigure.ts',
      '  pruneForcedJoiners(replica, nextConfig);\n',
      '',
    ),
  ),
];
