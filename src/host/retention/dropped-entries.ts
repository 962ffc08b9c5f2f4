import type { ConditionReport } from '../../common/conditions/condition.ts';
import { isOvertaken } from '../../machines/journal/consumers.ts';
import { encodeCommand } from '../../machines/runtime/command.ts';
import type { Archive } from '../core/environment.ts';
import type { HostContext } from '../core/host-context.ts';
import { listConsumers } from '../journal/journal-queries.ts';
import { firstRetainedSeq, getJournalState } from '../journal/journal-reader.ts';

/* What the leader does about streams and consumers whose entries its retention has dropped. */

/** Each sweep visits every stream on every server. */
const sweepIntervalMs = 60_000;
const namedConsumersMax = 5;

/**
 * Returns a function that proposes to forget the streams without retained entries. Retention is
 * local, so this must pass through the log: servers would otherwise decide `after` differently.
 */
export function createStreamSweeper(
  { applyLoop, host, requests }: HostContext,
  archive: Archive,
): () => void {
  let sweptBefore = 1;
  let sweptAtMs = Number.NEGATIVE_INFINITY;
  return () => {
    const { state } = applyLoop;
    const { streams, firstSeq } = getJournalState(state);
    const before = firstRetainedSeq({ state, archive });
    if (streams.size === 0 || before <= Math.max(firstSeq, sweptBefore)) return;
    if (host.view().role !== 'leader' || host.now() - sweptAtMs < sweepIntervalMs) return;
    sweptAtMs = host.now();
    const operations = [{ op: 'journal.forgetStreams', before } as const];
    const tick = encodeCommand({ type: 'tick', idempotencyMaxBytes: undefined, operations });
    requests.propose([tick], result => {
      if (result.type === 'appended') sweptBefore = before;
    });
  };
}

export function listConsumerConditions(
  { applyLoop: { state }, host }: HostContext,
  archive: Archive,
): ConditionReport[] {
  if (host.view().role !== 'leader') return [];
  const { consumers, firstKept } = listConsumers({ state, archive }, { name: undefined });
  const names = consumers
    .filter(consumer => isOvertaken(consumer, firstKept))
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
