import { getEtcdState, getKeysState } from '../../machines/etcd/state.ts';
import { oldestRevision } from '../../machines/kv/state.ts';
import type { ServerContext } from '../../server/core/server-context.ts';

/** Kubernetes compacts every 5 minutes, up to the revision of its previous compaction. */
const expectedHistoryMs = 5 * 60_000;
const warningIntervalMs = 60 * 60_000;

/** Warns when the history limits drop recent revisions. Returns a function that stops it. */
export function warnAboutShortHistory(
  { requests, applyLoop }: Pick<ServerContext, 'requests' | 'applyLoop'>,
  warn: (message: string) => void,
): () => void {
  let lastOldest = oldestRevision(getKeysState(applyLoop.state.states));
  let nextWarningAtMs = 0;
  return requests.onAdvance(() => {
    const { states, clock } = applyLoop.state;
    const keys = getKeysState(states);
    const oldest = oldestRevision(keys);
    if (oldest === lastOldest) return;
    lastOldest = oldest;
    const { history, limits } = keys;
    const isNearLimit =
      2 * history.bytes > limits.bytesMax || 2 * history.changeSets.length > limits.setsMax;
    const wasRequested = oldest < (getEtcdState(states).compacted ?? 0);
    const ageMs = clock.nowMs - (history.changeSets.get(oldest + 1)?.nowMs ?? 0);
    if (!isNearLimit || wasRequested || ageMs > expectedHistoryMs) return;
    if (performance.now() < nextWarningAtMs) return;
    nextWarningAtMs = performance.now() + warningIntervalMs;
    warn(
      `the key history reached its limit and covers only ${Math.round(ageMs / 1000)} s, so etcd ` +
        'watches and paged lists may have to restart; raise limits.historyMaxBytes or historyMaxRevisions',
    );
  });
}
