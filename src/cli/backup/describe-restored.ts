import { describeLimits } from '../../api/journal/retention-text.ts';
import { getJournal, getJournalState } from '../../host/journal/journal-reader.ts';
import type { ReplicatedState } from '../../machines/runtime/replicated-state.ts';
import { describeData } from '../../machines/runtime/restored-state.ts';

/** Describes a new cluster's data, and the effect on the readers of its journal. */
export function describeRestored(state: ReplicatedState): string {
  const { lastSeq } = getJournal(state);
  return (
    `data in the new cluster: ${describeData(state)}\n` +
    `the last journal number is ${lastSeq}; new entries get much higher numbers, and a reader that is past it fails with "restored"` +
    describeRules(state)
  );
}

function describeRules(state: ReplicatedState): string {
  const { rules, ruleSizes } = getJournalState(state);
  if (rules.size === 0) return '';
  const lines = rules.values().map(({ prefix, maxAgeMs }) => {
    const limits = describeLimits({ maxAgeMs, maxBytes: ruleSizes.get(prefix)?.maxBytes });
    return `\n  ${JSON.stringify(prefix)} keeps its entries for ${limits}`;
  });
  return `\nwarning: if entries exceed one of these rules, the cluster deletes them within seconds of its start; to save them, run "gossip-raft export" first${lines.join('')}`;
}
