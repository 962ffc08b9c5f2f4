import { count, fields, text } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import {
  machine,
  noTimers,
  operation,
  persisted,
  persistedMap,
  unitCost,
} from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedy } from '../contract/when-full.ts';
import { currentRevision } from '../kv/change.ts';
import { estimateCompaction } from '../kv/costs.ts';
import { appendRevision } from '../kv/history.ts';
import { compactToRevision, keysSlot, newestRevision } from '../kv/state.ts';
import { importOperation } from './import.ts';
import { leaseBaseMax } from './lease-base.ts';
import { dropUnusedAliases, endAlias, grantOperation, revokeOperation } from './leases.ts';
import { type EtcdState, etcdSlot } from './state.ts';
import { txnOperation } from './txn.ts';

const endpointFields = { member: text({ min: 1, max: 256 }), address: text({ min: 1, max: 300 }) };
/** Estimated memory of one endpoint. */
const bytesPerEndpoint = 1200;

/**
 * Publishes the address of a member's etcd port. It also moves a store that was never written to
 * revision 1, where etcd starts: clients take revision 0 to mean "unset".
 */
const publishOperation = operation({
  code: 1,
  since: featureLevels.etcdApi,
  input: endpointFields,
  output: {},
  permission: needs.server,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { member, address }) => {
    const state = draft.get(etcdSlot);
    draft.set(etcdSlot, { ...state, endpoints: state.endpoints.with(member, { member, address }) });
    draft.onCommit(leaveRevisionZero);
    return {};
  },
  text: ({ member, address }) => `ETCD_ENDPOINT ${quoteToken(member)} ${quoteToken(address)}`,
});

function leaveRevisionZero(draft: Draft): void {
  const keys = draft.get(keysSlot);
  if (currentRevision(draft) > 0 || newestRevision(keys) > 0) return;
  draft.set(keysSlot, { ...keys, history: appendRevision(keys.history, draft.at.nowMs, []) });
}

/**
 * Compacts as etcd does: a watch can still start at `revision`, and a repetition is refused. It is
 * not audited, because Kubernetes' compactions would fill the audit trail within days.
 */
const compactOperation = operation({
  code: 2,
  since: featureLevels.etcdApi,
  input: { revision: count() },
  output: { revision: count() },
  permission: needs.admin,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: ({ revision }, states) => estimateCompaction(revision, states),
  apply: (draft, { revision }) => {
    const { compacted = -1, endpoints, leaseBase } = draft.get(etcdSlot);
    const keys = draft.get(keysSlot);
    draft.require(revision > compacted, 'compacted');
    draft.require(revision <= newestRevision(keys), 'futureRevision');
    draft.set(etcdSlot, { compacted: revision, endpoints, leaseBase });
    draft.set(keysSlot, compactToRevision(keys, revision - 1));
    dropUnusedAliases(draft);
    return { revision: currentRevision(draft) };
  },
  text: ({ revision }) => `COMPACT ${revision} ETCD`,
});

const optionalCount = persisted({
  row: count(),
  capture: (value: number | undefined) => (value === undefined ? [] : [value]),
  restore: rows => rows.at(-1),
});

/** The operations on keys and leases whose meaning in etcd differs from ours. */
export const etcd = machine(etcdSlot, {
  code: 9,
  since: featureLevels.etcdApi,
  operations: {
    publish: publishOperation,
    compact: compactOperation,
    txn: txnOperation,
    grant: grantOperation,
    revoke: revokeOperation,
    import: importOperation,
  },
  conditions: {},
  queries: {},
  timerRule: noTimers,
  leasesEnded: (draft, leases) => {
    for (const lease of leases) endAlias(draft, lease);
  },
  parts: {
    compacted: optionalCount,
    endpoints: persistedMap(fields(endpointFields), ({ member }) => member),
    leaseBase: optionalCount,
  },
  changes: undefined,
  // A restore empties the history, and the new members publish their own addresses.
  afterRestore: ({ leaseBase }) => ({ ...etcdSlot.create(), leaseBase }),
  counters: {
    // A lease ID is a token plus the base, which another cluster may have chosen after the backup.
    leaseId: { last: () => 0, jump: (state: EtcdState) => ({ ...state, leaseBase: leaseBaseMax }) },
  },
  countData: () => ({}),
  memoryBytes: ({ endpoints }) => endpoints.size * bytesPerEndpoint,
  metrics: () => ({}),
});
