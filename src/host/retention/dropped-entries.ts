import type { ConditionReport } from '../../common/conditions/condition.ts';
import { isOvertaken } from '../../machines/journal/consumers.ts';
import { formatNames } from '../consumers/consumer-monitor.ts';
import type { Archive } from '../core/environment.ts';
import type { HostContext } from '../core/host-context.ts';
import { firstKeptFor, listConsumers } from '../journal/journal-queries.ts';
import { getJournalState } from '../journal/journal-reader.ts';

export function listConsumerConditions(
  { applyLoop: { state }, host }: HostContext,
  archive: Archive,
): ConditionReport[] {
  if (host.view().role !== 'leader') return [];
  const consumers = listConsumers(state);
  const names = consumers
    .filter(consumer => isOvertaken(consumer, firstKeptFor({ state, archive }, consumer)))
    .map(({ name }) => name);
  const missed = getJournalState(state)
    .missed.values()
    .map(({ name }) => name);
  return [
    ...report(
      'consumerOvertaken',
      'entries were dropped before these consumers reached them',
      names,
    ),
    ...report(
      'consumerMissedEntries',
      'retention removed entries that these consumers had not processed',
      missed,
    ),
  ];
}

const report = (code: ConditionReport['code'], text: string, names: readonly string[]) =>
  names.length === 0 ? [] : [{ code, cause: `${text}: ${formatNames(names)}` }];
