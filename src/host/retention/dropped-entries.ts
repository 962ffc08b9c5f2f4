import type { ConditionReport } from '../../common/conditions/condition.ts';
import { isOvertaken } from '../../machines/journal/consumers.ts';
import type { Archive } from '../core/environment.ts';
import type { HostContext } from '../core/host-context.ts';
import { firstKeptFor, listConsumers } from '../journal/journal-queries.ts';

const namedConsumersMax = 5;

export function listConsumerConditions(
  { applyLoop: { state }, host }: HostContext,
  archive: Archive,
): ConditionReport[] {
  if (host.view().role !== 'leader') return [];
  const { consumers } = listConsumers({ state, archive }, { name: undefined });
  const names = consumers
    .filter(consumer => isOvertaken(consumer, firstKeptFor({ state, archive }, consumer)))
    .map(({ name }) => name);
  if (names.length === 0) return [];
  const more =
    names.length > namedConsumersMax ? ` and ${names.length - namedConsumersMax} more` : '';
  const listed = `${names.slice(0, namedConsumersMax).join(', ')}${more}`;
  return [
    {
      code: 'consumerOvertaken',
      cause: `entries were dropped before these consumers reached them: ${listed}`,
    },
  ];
}
