import { inFile, type Mutant, machineMutant, mutant } from './mutant.ts';

const check = 'machines/runtime/quota-check.ts';
const state = 'machines/runtime/replicated-state.ts';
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
    inFile(check, 'jobOutputQuotaFactor = 1.25', 'jobOutputQuotaFactor = 125'),
  ),
  machineMutant(
    'quota: schedules are not checked',
    inFile(state, 'toApplyPoint(state, entry, 0), transaction)', 'toApplyPoint(state, entry, 0))'),
  ),
  machineMutant(
    'quota: snapshots lose the quota',
    inFile('machines/runtime/snapshot-records.ts', 'quota: state.quotaBytes', 'quota: undefined'),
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
    inFile(
      manager,
      'budgetsByServer.get(id) || currentBytes',
      'budgetsByServer.get(id) || Infinity',
    ),
  ),
  mutant(
    'quota: the leader sets it before all members support it',
    inFile(manager, 'state.level < quotaLevel', 'state.level < quotaLevel - 1'),
  ),
];
